workflow: {rules: [{if: $CI_COMMIT_TAG}]}
variables:
  CLUSTERCTL_SERVER: https://ops.example.com
.download: &download
  - curl -fsS --oauth2-bearer "$CLUSTERCTL_TOKEN" -o clusterctl "$CLUSTERCTL_SERVER/api/v1/executable"
  - echo "$PINNED_SHA256  clusterctl" | sha256sum --check
  - chmod +x clusterctl
build:
  environment: build
  before_script: *download
  script: [make, './clusterctl release add web "$CI_COMMIT_TAG" build/web']
  artifacts: {paths: [releases]}
qa:
  needs: [build]                      # also fetches its artifacts
  environment: qa                     # protect it, so that only QA can start this job
  when: manual
  allow_failure: false                # or the pipeline passes without a deploy
  script:
    - chmod 600 "$QA_KEY"
    - ssh-keygen -q -Y sign -n clusterctl-release -f "$QA_KEY" < "releases/web/$CI_COMMIT_TAG/SHA256SUMS" > web.sig
  artifacts: {paths: [releases, web.sig]}
deploy:
  needs: [qa]
  environment: production
  before_script: *download
  script:
    - ./clusterctl release sign web "$CI_COMMIT_TAG" --signature web.sig
    - ./clusterctl --lock-wait 10m deploy web "$CI_COMMIT_TAG"
  retry: {max: 2, exit_codes: [4, 6, 8]}
