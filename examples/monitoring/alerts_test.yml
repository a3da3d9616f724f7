# Run it with: promtool test rules alerts_test.yml
rule_files: [alerts.yml]

tests:
  - interval: 1m
    input_series:
      - {series: 'clusterctl_master_leads{instance="a"}', values: 1 1 0x10}
      - {series: 'clusterctl_service_desired_instances{service="web"}', values: 2x12}
      - {series: 'clusterctl_service_serving_instances{service="web"}', values: 1x12}
      - {series: 'clusterctl_service_desired_instances{service="db"}', values: 1x12}
      - {series: 'clusterctl_service_serving_instances{service="db"}', values: 0x12}
      - {series: 'clusterctl_service_desired_instances{service="stopped"}', values: 0x12}
      - {series: 'clusterctl_service_serving_instances{service="stopped"}', values: 0x12}
    alert_rule_test:
      - {eval_time: 1m, alertname: ClusterctlNoLeader, exp_alerts: []}
      - eval_time: 5m
        alertname: ClusterctlNoLeader
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations: {summary: "No master leads, so host failures are not handled."}
      - eval_time: 10m
        alertname: ClusterctlServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, service: db}
            exp_annotations: {summary: No instance of db serves.}
      - eval_time: 10m
        alertname: ClusterctlServiceDegraded
        exp_alerts:
          - exp_labels: {severity: warning, service: web}
            exp_annotations: {summary: Some instances of web do not serve.}
  - interval: 1m
    input_series:
      - {series: 'clusterctl_route_requests_total{service="web", route="a.test/", host="h1"}', values: 0+100x20}
      - {series: 'clusterctl_route_requests_total{service="web", route="a.test/", host="h2"}', values: 0+100x20}
      - {series: 'clusterctl_route_errors_total{service="web", route="a.test/", host="h1"}', values: 0+50x20}
      - {series: 'clusterctl_route_requests_total{service="web", route="quiet.test/", host="h1"}', values: 0+1x20}
      - {series: 'clusterctl_route_errors_total{service="web", route="quiet.test/", host="h1"}', values: 0+1x20}
      - {series: 'clusterctl_route_responses_total{service="web", route="a.test/", host="h1"}', values: 0+50x20}
      - {series: 'clusterctl_route_response_seconds_total{service="web", route="a.test/", host="h1"}', values: 0+150x20}
    alert_rule_test:
      - eval_time: 15m
        alertname: ClusterctlRouteFailing
        exp_alerts:
          - exp_labels: {severity: critical, service: web, route: a.test/}
            exp_annotations: {summary: 25% of the requests to a.test/ fail.}
      - eval_time: 15m
        alertname: ClusterctlRouteSlow
        exp_alerts:
          - exp_labels: {severity: warning, service: web, route: a.test/}
            exp_annotations: {summary: a.test/ takes 3s on average to answer.}
  - name: a healthy cluster hides no other
    interval: 1m
    input_series:
      - {series: 'clusterctl_master_leads{cluster="staging", instance="s"}', values: 1x12}
      - {series: 'clusterctl_service_desired_instances{cluster="staging", instance="s", service="web"}', values: 2x12}
      - {series: 'clusterctl_service_serving_instances{cluster="staging", instance="s", service="web"}', values: 2x12}
      - {series: 'clusterctl_service_desired_instances{cluster="staging", instance="s", service="new"}', values: 1x12}
      - {series: 'clusterctl_service_serving_instances{cluster="staging", instance="s", service="new"}', values: 0x12}
      - {series: 'clusterctl_service_info{cluster="staging", instance="s", service="new"}', values: 1x12}
      - {series: 'up{cluster="dead", job="clusterctl", instance="d"}', values: 0x12}
      - {series: 'clusterctl_master_leads{cluster="prod", instance="a"}', values: 1x12}
      - {series: 'clusterctl_master_leads{cluster="prod", instance="b"}', values: 0x12}
      - {series: 'clusterctl_service_desired_instances{cluster="prod", instance="a", service="web"}', values: 2x12}
      - {series: 'clusterctl_service_serving_instances{cluster="prod", instance="a", service="web"}', values: 0x12}
      - {series: 'clusterctl_problem{cluster="prod", instance="a", kind="instance", severity="critical", service="web"}', values: 1x12}
      - {series: 'clusterctl_problem{cluster="prod", instance="a", kind="service-down", severity="critical", service="drained"}', values: 1x12}
      - {series: 'clusterctl_problem{cluster="prod", instance="a", kind="of-tomorrow", severity="critical"}', values: 1x12}
      - {series: 'clusterctl_problem{cluster="prod", instance="b", kind="no-quorum", severity="critical"}', values: 1x12}
    alert_rule_test:
      - eval_time: 10m
        alertname: ClusterctlNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, cluster: dead}
            exp_annotations: {summary: "No master leads, so host failures are not handled."}
      - eval_time: 10m
        alertname: ClusterctlServiceDown
        exp_alerts:
          - exp_labels: {severity: critical, cluster: prod, service: web}
            exp_annotations: {summary: No instance of web serves.}
          - exp_labels: {severity: critical, cluster: prod, service: drained}
            exp_annotations: {summary: No instance of drained serves.}
      - eval_time: 10m
        alertname: ClusterctlCriticalProblem
        exp_alerts:
          - exp_labels: {severity: critical, cluster: prod, kind: of-tomorrow}
            exp_annotations: {summary: "There is a critical problem of the kind of-tomorrow. Run 'clusterctl status'."}
      - {eval_time: 10m, alertname: ClusterctlClustersMixed, exp_alerts: []}
  - name: a warning that has no other metric
    interval: 1m
    input_series:
      - {series: 'clusterctl_master_leads{cluster="prod", instance="a"}', values: 1x10}
      - {series: 'clusterctl_problem{cluster="prod", instance="a", kind="expiry", severity="warning", item="serve.tls"}', values: 1x10}
      - {series: 'clusterctl_problem{cluster="prod", instance="a", kind="expiry", severity="warning", item="sign_off"}', values: 1x10}
      - {series: 'clusterctl_problem{cluster="prod", instance="a", kind="canary", severity="warning"}', values: 1x10}
    alert_rule_test:
      - eval_time: 10m
        alertname: ClusterctlNeedsAttention
        exp_alerts:
          - exp_labels: {severity: warning, cluster: prod, kind: expiry, item: serve.tls}
            exp_annotations: {summary: "There is a problem of the kind expiry. Run 'clusterctl status'."}
          - exp_labels: {severity: warning, cluster: prod, kind: expiry, item: sign_off}
            exp_annotations: {summary: "There is a problem of the kind expiry. Run 'clusterctl status'."}
  - name: a problem that has a rule of its own fires only that one
    interval: 1m
    input_series:
      - {series: 'clusterctl_master_leads{cluster="prod", instance="a"}', values: 0x5}
      - {series: 'clusterctl_registry_quorum{cluster="prod", instance="a"}', values: 0x5}
      - {series: 'clusterctl_failover_brake{cluster="prod", instance="a"}', values: 1x5}
      - {series: 'clusterctl_problem{cluster="prod", instance="a", kind="no-quorum", severity="critical"}', values: 1x5}
      - {series: 'clusterctl_problem{cluster="prod", instance="a", kind="no-leader", severity="critical"}', values: 1x5}
      - {series: 'clusterctl_problem{cluster="prod", instance="a", kind="brake", severity="critical"}', values: 1x5}
    alert_rule_test:
      - {eval_time: 5m, alertname: ClusterctlCriticalProblem, exp_alerts: []}
  - name: clusters that the scrape configuration does not tell apart
    interval: 1m
    input_series:
      - {series: 'clusterctl_master_leads{instance="a"}', values: 1x5}
      - {series: 'clusterctl_master_info{instance="a", cluster="prod"}', values: 1x5}
      - {series: 'clusterctl_master_leads{instance="s"}', values: 1x5}
      - {series: 'clusterctl_master_info{instance="s", cluster="staging"}', values: 1x5}
    alert_rule_test:
      - eval_time: 5m
        alertname: ClusterctlClustersMixed
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Several clusters are scraped without the label `cluster`, so one can hide an outage of another.
