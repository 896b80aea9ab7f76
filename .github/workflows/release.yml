# Publishes a version when its tag, such as v1.2.3, is pushed and all tests pass: packages for Linux servers,
# the container image, and the packages on npm.
name: Release
on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/ci.yml

  release:
    needs: test
    runs-on: ubuntu-24.04
    permissions:
      contents: write # the release
      packages: write # the image
      id-token: write # proves to npm and to whoever checks a signature that this workflow built it
      attestations: write
    env:
      GH_TOKEN: ${{ github.token }}
      IMAGE: ghcr.io/${{ github.repository }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with: { node-version: 24 }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26", cache: false }
      - name: The tag is the version
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./packages/cli/package.json").version')"
      - run: npm ci
      - run: go install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
      - run: npm run package
      # Users check it with: gh attestation verify tserf-x64.deb --repo tserf/tserf
      - uses: actions/attest-build-provenance@v3
        with: { subject-path: dist/* }

      - uses: docker/setup-qemu-action@v3
      - name: Image for both architectures
        run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$GH_TOKEN"
          for arch in amd64 arm64; do
            docker pull --platform "linux/$arch" node:24-alpine
            DOCKER_DEFAULT_PLATFORM=linux/$arch npx tserf docker image build -tserf -t "$IMAGE:$arch"
            docker push "$IMAGE:$arch"
          done
          docker buildx imagetools create -t "$IMAGE:${GITHUB_REF_NAME#v}" -t "$IMAGE:latest" "$IMAGE:amd64" "$IMAGE:arm64"

      # npm knows this workflow as a trusted publisher, so it needs no token, and adds the provenance.
      - run: npm run release
      - run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes dist/*
