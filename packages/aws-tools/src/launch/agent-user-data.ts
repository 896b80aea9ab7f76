import { isLoopback, OperationError } from '@tserf/core/internal';
import { tagKeys } from '../api/tags.js';

export interface AgentUserData {
  /** The configuration of the agent, as YAML. */
  readonly config: string;
  /** The agent joins the other instances of this cluster. */
  readonly cluster: string;
  /** What npm installs: the URLs of the archives of all tserf packages, and any plugins. */
  readonly packages: readonly string[];
  /** The directory of a release of Node.js. By default the newest one of version 22. */
  readonly nodeUrl?: string | undefined;
}

/**
 * Writes a script that makes an agent of a new instance: it installs Node.js and tserf, and starts the agent as a service. EC2 runs it
 * as root at the first start. The programs on the instance, and whoever may describe it, can read the script and so the
 * configuration.
 *
 * @throws {OperationError} With `code` `INVALID`, if a download would use plain HTTP to another host.
 */
export function agentUserData({
  config,
  cluster,
  packages,
  nodeUrl = 'https://nodejs.org/dist/latest-v22.x',
}: AgentUserData): string {
  for (const source of [nodeUrl, ...packages]) refusePlainHttp(source);
  const provider = `provider=aws tag_key=${tagKeys.cluster} tag_value=${cluster}`;
  // Read before the other file, which has priority.
  const defaults = `retry_join: [${JSON.stringify(provider)}]\nec2: { node_name: instance-id }\n`;
  return `#!/bin/bash
# Made by "tserf aws launch": installs Node.js and tserf, and starts an agent.
# Its output is in /var/log/cloud-init-output.log.
set -euo pipefail
export HOME=/root PATH=/usr/local/bin:$PATH

case $(uname -m) in
  x86_64) machine=x64 ;;
  aarch64) machine=arm64 ;;
  *) echo "there is no Node.js for $(uname -m)" >&2; exit 1 ;;
esac
download() { curl --fail --silent --show-error --location --proto-redir =https --retry 10 --remote-name ${quoted(nodeUrl)}/"$1"; }
cd "$(mktemp -d)"
download SHASUMS256.txt
archive=$(grep --only-matching "node-v[0-9.]*-linux-$machine.tar.gz" SHASUMS256.txt)
download "$archive"
grep " $archive\\$" SHASUMS256.txt | sha256sum --check
tar -xzf "$archive" -C /usr/local --strip-components=1 --no-same-owner --exclude='*.md' --exclude=LICENSE
rm "$archive"

npm install --global --no-audit --no-fund --ignore-scripts ${packages.map(quoted).join(' ')}

id tserf >/dev/null 2>&1 ||
  useradd --system --user-group --home-dir /var/lib/tserf --shell /usr/sbin/nologin tserf
install -d -m 750 -g tserf /etc/tserf
install -d -m 700 -o tserf -g tserf /var/lib/tserf
${writeFile('/etc/tserf/00-cluster.yaml', defaults)}
${writeFile('/etc/tserf/agent.yaml', config)}
chgrp tserf /etc/tserf/*.yaml
chmod 640 /etc/tserf/*.yaml

cd "$(npm root --global)/tserf/systemd"
cp ./*.service ./*.socket /etc/systemd/system/
install -D tserf-control /usr/local/sbin/tserf-control
install -d -m 755 /etc/tserf-control
install -d /etc/systemd/system/tserf.service.d
${writeFile('/etc/systemd/system/tserf.service.d/ephemeral.conf', '[Service]\nEnvironment=TSERF_EPHEMERAL=true')}
systemctl enable --now tserf
`;
}

function refusePlainHttp(source: string): void {
  // npm also accepts `NAME@URL` and `git+URL`.
  const url = /http:\/\/.*/i.exec(source)?.[0];
  if (url === undefined) return;
  const host = URL.canParse(url) ? new URL(url).hostname : '';
  if (isLoopback(host)) return;
  throw new OperationError('INVALID', `instances would install from ${host} over plain HTTP`, {
    remedy: 'use an https URL',
  });
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}

function writeFile(path: string, content: string): string {
  let end = 'END';
  while (content.split('\n').includes(end)) end += '_';
  const text = content.endsWith('\n') ? content : `${content}\n`;
  return `cat > ${path} <<'${end}'\n${text}${end}`;
}
