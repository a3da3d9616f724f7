name: CI
on:
  push: {branches: [main]}
  pull_request:
permissions: {contents: read}
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init --cgroupns=host --volume /tmp   # the test hosts need namespaces, cgroups and overlays
    steps:
      - run: apt-get update && apt-get install -y git ca-certificates && git config --system safe.directory '*'
      - uses: actions/checkout@v7
        with: {fetch-depth: 0}
      - run: .ci/run
