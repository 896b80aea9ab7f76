# Defines the .deb and .rpm. tools/release/package.mjs runs nfpm in a copy of this directory, with the application in tserf/.
name: tserf
version: ${VERSION}
arch: ${ARCH}
maintainer: The tserf authors <${PROJECT_URL}/issues>
description: |-
  Gossip-based cluster membership, failure detection and events
  An agent on each machine tracks which members are up, and runs handlers when that changes.
homepage: ${PROJECT_URL}
license: Apache-2.0
section: net
# Required by the bundled Node.js.
depends: [libc6 (>= 2.28), libstdc++6 (>= 8)]
# Used to sign commands.
recommends: [openssh-client]
overrides:
  rpm:
    # The next .rpm is unpacked with tar and gzip, to check the configuration and the state with it.
    depends: [glibc >= 2.28, libstdc++ >= 8, libatomic, tar, gzip]
    recommends: [openssh-clients]
    scripts: { preinstall: preinstall-rpm.sh }
contents:
  - { src: tserf, dst: /usr/lib/tserf, type: tree }
  - { src: ../lib/tserf/tserf, dst: /usr/bin/tserf, type: symlink }
  - src: ../lib/tserf/node_modules/tserf/systemd/tserf-control
    dst: /usr/sbin/tserf-control
    type: symlink
  - src: ../lib/tserf/node_modules/tserf/systemd/tserf-caddy
    dst: /usr/sbin/tserf-caddy
    type: symlink
  - { src: tserf/node_modules/tserf/systemd/*.service, dst: /usr/lib/systemd/system/ }
  - { src: tserf/node_modules/tserf/systemd/*.socket, dst: /usr/lib/systemd/system/ }
  - { src: tserf/node_modules/tserf/systemd/*.target, dst: /usr/lib/systemd/system/ }
  - src: tserf/node_modules/tserf/systemd/tserf-app-.service.d
    dst: /usr/lib/systemd/system/tserf-app-.service.d
    type: tree
  - src: tserf/node_modules/tserf/systemd/tserf-app-run-.service.d
    dst: /usr/lib/systemd/system/tserf-app-run-.service.d
    type: tree
  - { src: tserf/LICENSE, dst: /usr/share/doc/tserf/copyright }
scripts: { postinstall: tserf/setup.sh, preremove: preremove.sh, postremove: postremove.sh }
# With an ordinary dependency, dpkg would replace the old Node.js before it notices that the new one cannot run.
deb: { compression: zstd, predepends: [libatomic1] }
