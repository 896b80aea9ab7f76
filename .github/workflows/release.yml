# Publishes a version when its tag, such as v1.2.3, is pushed and all tests pass, the scheduled ones too: packages
# for Linux servers, the container image, and the packages on npm.
#
# Only `test`, `scheduled` and `build` run code from dependencies, and they can't publish anything. Each of the other jobs
# has one credential, and handles the built files without running them.
name: Release
on:
  push:
    tags: ["v*"]

permissions: {}

jobs:
  test:
    uses: ./.github/workflows/ci.yml
    permissions:
      contents: read

  scheduled:
    uses: ./.github/workflows/scheduled.yml
    with: { runs: nightly weekly }
    permissions:
      contents: read

  build:
    needs: [test, scheduled]
    runs-on: ubuntu-24.04
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with: { persist-credentials: false }
      # No caching, because other workflows could poison the cache.
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with: { node-version: 26, package-manager-cache: false }
      - uses: actions/setup-go@44694675825211faa026b3c33043df3e48a5fa00 # v6.0.0
        with: { go-version: "1.26", cache: false }
      - uses: docker/setup-qemu-action@29109295f81e9208d7d86ff1c6c12d2833863392 # v3.6.0
        with: { cache-image: false }
      - name: Check that the tag matches the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./packages/cli/package.json").version')"
      - name: Take the release notes from the changelog
        run: |
          awk -v version="${GITHUB_REF_NAME#v}" '/^## / { inside = $2 == version; next } inside' packages/cli/CHANGELOG.md >notes.md
          grep -q . notes.md
      - run: npm ci
      - run: go install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
      - run: npm run package
      - run: mkdir packed && npm pack --workspace=packages --pack-destination=packed
      - name: Build images for both architectures
        run: |
          for arch in amd64 arm64; do
            docker pull --platform "linux/$arch" node:26-alpine
            DOCKER_DEFAULT_PLATFORM=linux/$arch npx tserf docker image build -tserf -t "tserf:$arch"
          done
          docker save --output images.tar tserf:amd64 tserf:arm64
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with: { name: dist, path: dist, if-no-files-found: error }
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with: { name: packed, path: packed, if-no-files-found: error }
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with: { name: images, path: images.tar, if-no-files-found: error }
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with: { name: notes, path: notes.md, if-no-files-found: error }

  sign:
    needs: build
    runs-on: ubuntu-24.04
    environment: signing
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with: { persist-credentials: false, sparse-checkout: packaging }
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with: { name: dist, path: dist }
      - name: Sign the checksums
        env:
          RELEASE_KEY: ${{ secrets.RELEASE_KEY }}
        run: |
          : "${RELEASE_KEY:?is missing: see the release key in docs/internals/releasing.md}"
          openssl dgst -sha256 -sign <(printenv RELEASE_KEY) -out SHA256SUMS.sig dist/SHA256SUMS
      - name: Verify every package with the committed installer
        run: |
          cmp packaging/install.sh dist/install.sh
          cp SHA256SUMS.sig dist/
          for file in dist/tserf-*; do
            TSERF_URL="file://$PWD/dist" sh packaging/install.sh --download "${file#dist/}"
          done
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with: { name: signed, path: dist, if-no-files-found: error }

  attest:
    needs: sign
    runs-on: ubuntu-24.04
    permissions:
      id-token: write
      attestations: write
    steps:
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with: { name: signed, path: dist }
      # Users can verify it with: gh attestation verify tserf-x64.deb --repo tserf/tserf
      - uses: actions/attest-build-provenance@977bb373ede98d70efdf65b84cb5f73e068dcc2a # v3.0.0
        with: { subject-path: dist/* }

  publish-image:
    needs: sign
    runs-on: ubuntu-24.04
    permissions:
      packages: write
    env:
      IMAGE: ghcr.io/${{ github.repository }}
    steps:
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with: { name: images }
      - name: Push the images
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          docker load --input images.tar
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for arch in amd64 arm64; do
            docker tag "tserf:$arch" "$IMAGE:$arch"
            docker push "$IMAGE:$arch"
          done
          docker buildx imagetools create -t "$IMAGE:${GITHUB_REF_NAME#v}" -t "$IMAGE:latest" "$IMAGE:amd64" "$IMAGE:arm64"

  publish-npm:
    needs: sign
    runs-on: ubuntu-24.04
    # npm trusts this workflow in this environment, so no token is needed and provenance is added automatically.
    environment: npm
    permissions:
      id-token: write
    steps:
      - uses: actions/setup-node@a0853c24544627f65ddf259abe73b1d18a591444 # v5.0.0
        with: { node-version: 26, package-manager-cache: false }
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with: { name: packed }
      # A rerun skips the packages that are already published.
      - name: Publish the packages
        run: |
          for file in ./*.tgz; do
            name=$(tar -xzOf "$file" package/package.json | jq -r .name)
            npm view -- "$name@${GITHUB_REF_NAME#v}" version 2>/dev/null | grep -q . ||
              npm publish --access=public --ignore-scripts "$file"
          done

  # Runs last, because the installer downloads the latest release.
  publish-release:
    needs: [attest, publish-image, publish-npm]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with: { name: signed, path: dist }
      - uses: actions/download-artifact@634f93cb2916e3fdff6788551b99b062d0335ce0 # v5.0.0
        with: { name: notes }
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --verify-tag --notes-file notes.md dist/*
        env:
          GH_TOKEN: ${{ github.token }}
