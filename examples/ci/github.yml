on: {push: {tags: ["[0-9]*"]}}
env:
  CLUSTERCTL_SERVER: https://ops.example.com
  PINNED_SHA256: ${{ vars.PINNED_SHA256 }}
  DOWNLOAD: |
    curl -fsS --oauth2-bearer "$CLUSTERCTL_TOKEN" -o clusterctl "$CLUSTERCTL_SERVER/api/v1/executable"
    echo "$PINNED_SHA256  clusterctl" | sha256sum --check
    chmod +x clusterctl
jobs:
  build:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - {env: {CLUSTERCTL_TOKEN: "${{ secrets.READ_TOKEN }}"}, run: sh -ec "$DOWNLOAD"}
      - run: make && ./clusterctl release add web "$GITHUB_REF_NAME" build/web && tar cf releases.tar releases
      - {uses: actions/upload-artifact@v7, with: {name: built, path: releases.tar}}
  qa:
    needs: build
    runs-on: ubuntu-latest
    environment: qa                   # with required reviewers
    steps:
      - {uses: actions/download-artifact@v8, with: {name: built}}
      - env: {QA_KEY: "${{ secrets.QA_KEY }}"}
        run: |
          tar xf releases.tar
          (umask 077; printenv QA_KEY > "$RUNNER_TEMP/key")
          ssh-keygen -q -Y sign -n clusterctl-release -f "$RUNNER_TEMP/key" < "releases/web/$GITHUB_REF_NAME/SHA256SUMS" > web.sig
      - {uses: actions/upload-artifact@v7, with: {name: signature, path: web.sig}}
  deploy:
    needs: qa
    runs-on: ubuntu-latest
    environment: production
    steps:
      - {uses: actions/download-artifact@v8, with: {name: built}}
      - {uses: actions/download-artifact@v8, with: {name: signature}}
      - env: {CLUSTERCTL_TOKEN: "${{ secrets.CLUSTERCTL_TOKEN }}"}
        # With exec, clusterctl gets the signal when the job is cancelled.
        run: |
          tar xf releases.tar
          sh -ec "$DOWNLOAD"
          ./clusterctl release sign web "$GITHUB_REF_NAME" --signature web.sig
          exec ./clusterctl --lock-wait 10m deploy web "$GITHUB_REF_NAME"
