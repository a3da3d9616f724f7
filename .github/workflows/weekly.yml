name: Full tests
on:
  schedule: [{cron: "17 2 * * 6"}]
  workflow_dispatch:
permissions: {contents: read}
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: debian:12
      options: --privileged --init --cgroupns=host --volume /tmp   # the test hosts need namespaces, cgroups and overlays
    steps:
      - run: apt-get update && apt-get install -y git bzip2 ca-certificates && git config --system safe.directory '*'
      - uses: actions/checkout@v7
        with: {fetch-depth: 0}
      - uses: mamba-org/setup-micromamba@v2
        with: {micromamba-binary-path: /usr/local/bin/micromamba, init-shell: none}
      - run: tools/install_toolchain
      - run: ./dev test --full
