# Makes a release of a tag with the programs for Linux, and then adds those for macOS. A failure on
# macOS leaves the release for Linux as it is.
name: release
on: {push: {tags: ["v*"]}}
permissions: {}
jobs:
  build-linux:
    runs-on: ubuntu-latest
    permissions: {contents: read}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with: {persist-credentials: false}
      - run: packaging/version "$GITHUB_REF_NAME"
      - run: packaging/build dist
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with: {name: linux, path: dist/*.tar.gz, if-no-files-found: error}
  build-macos:
    runs-on: macos-latest
    permissions: {contents: read}
    steps:
      - uses: actions/checkout@08c6903cd8c0fde910a37f88322edcfb5dd907a8 # v5.0.0
        with: {persist-credentials: false}
      - run: packaging/version "$GITHUB_REF_NAME"
      # .ci/run tests on Linux, and only checks the types for macOS.
      - run: cargo test --locked
      - run: packaging/build dist
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with: {name: macos, path: dist/*.tar.gz, if-no-files-found: error}
  release:
    needs: build-linux
    runs-on: ubuntu-latest
    permissions: {contents: write}
    steps:
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with: {name: linux}
      - run: |
          sha256sum -- *.tar.gz >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes -- *.tar.gz SHA256SUMS
        env: {GH_TOKEN: "${{ github.token }}", GH_REPO: "${{ github.repository }}"}
  add-macos:
    needs: [release, build-macos]
    runs-on: ubuntu-latest
    permissions: {contents: write}
    steps:
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with: {merge-multiple: true}
      - run: |
          sha256sum -- *.tar.gz >SHA256SUMS
          gh release upload "$GITHUB_REF_NAME" --clobber -- *-macos.tar.gz SHA256SUMS
        env: {GH_TOKEN: "${{ github.token }}", GH_REPO: "${{ github.repository }}"}
