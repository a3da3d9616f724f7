name: Draft release
on:
  push: {tags: ["v[0-9]*"]}
permissions: {contents: write}
jobs:
  package:
    runs-on: ubuntu-latest
    container: debian:12   # its glibc reaches the most systems
    steps:
      - run: apt-get update && apt-get install -y git bzip2 ca-certificates gh && git config --system safe.directory '*'
      - uses: actions/checkout@v7
      - name: Check that the tag names this version
        run: grep -F "project(clusterctl VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - run: tools/install_toolchain
      - run: ./dev package
      - run: gh release create "$GITHUB_REF_NAME" --draft --notes "See CHANGELOG.md." build/dist/clusterctl_* build/dist/SHA256SUMS
        env: {GH_TOKEN: "${{ github.token }}"}
