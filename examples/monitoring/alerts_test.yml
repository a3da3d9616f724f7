# Run it with: promtool test rules alerts_test.yml
rule_files: [alerts.yml]

tests:
  - interval: 1m
    input_series:
      - {series: 'clusterctl_master_leads{instance="a"}', values: 1 1 0x10}
      - {series: 'clusterctl_service_desired_instances{service="web"}', values: 2x12}
      - {series: 'clusterctl_service_ready_instances{service="web"}', values: 1x12}
      - {series: 'clusterctl_service_desired_instances{service="db"}', values: 1x12}
      - {series: 'clusterctl_service_ready_instances{service="db"}', values: 0x12}
      - {series: 'clusterctl_service_desired_instances{service="stopped"}', values: 0x12}
      - {series: 'clusterctl_service_ready_instances{service="stopped"}', values: 0x12}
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
            exp_annotations: {summary: No instance of db is ready.}
      - eval_time: 10m
        alertname: ClusterctlServiceDegraded
        exp_alerts:
          - exp_labels: {severity: warning, service: web}
            exp_annotations: {summary: Some instances of web are not ready.}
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
