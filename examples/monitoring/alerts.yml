# Every master reports the whole cluster, so the rules aggregate over the masters.
# The label `cluster` comes from the scrape configuration; see prometheus.yml.
groups:
  - name: clusterctl
    rules:
      # The problems as the leader sees them, or during an election as any master does.
      - record: cluster:clusterctl_problem:max
        expr: >-
          max by (cluster, kind, severity, service, index, host, item) (
            clusterctl_problem unless on (job, instance)
            (clusterctl_master_leads == 0 and on (cluster) clusterctl_master_leads == 1))
      - alert: ClusterctlNoLeader
        # Dead masters leave only `up`. It is theirs if the job is named so, or if they once answered.
        expr: >-
          group by (cluster) (
            clusterctl_master_leads or up{job=~"clusterctl.*"}
            or up and on (job, instance) last_over_time(clusterctl_master_leads[1d]))
          unless on (cluster) clusterctl_master_leads == 1
          or absent(clusterctl_master_leads) unless on () up{job=~"clusterctl.*"}
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No master leads, so host failures are not handled.
      - alert: ClusterctlClustersMixed
        expr: >-
          count(group by (cluster) (
            clusterctl_master_info and on (job, instance) clusterctl_master_leads{cluster=""})) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: Several clusters are scraped without the label `cluster`, so one can hide an outage of another.
      - alert: ClusterctlNoQuorum
        expr: max by (cluster) (clusterctl_registry_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The registry has no quorum. Run 'clusterctl registry status'.
      - alert: ClusterctlFailoverBrake
        expr: max by (cluster) (clusterctl_failover_brake) == 1
        labels: {severity: critical}
        annotations:
          summary: Too many hosts are down, and failover is on hold.
      - alert: ClusterctlHostUnreachable
        expr: max by (cluster, host) (clusterctl_host_up) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: No master can reach {{ $labels.host }}.
      - alert: ClusterctlDiskAlmostFull
        expr: max by (cluster, host) (clusterctl_host_disk_used_bytes / clusterctl_host_disk_size_bytes) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.host }} is {{ $value | humanizePercentage }} full.
      - alert: ClusterctlServiceDown
        # A service has no version during its first deploy.
        expr: >-
          max by (cluster, service) (clusterctl_service_serving_instances) == 0
          and max by (cluster, service) (clusterctl_service_desired_instances) > 0
          unless on (cluster, service) clusterctl_service_info{version=""}
          or max by (cluster, service) (cluster:clusterctl_problem:max{kind="service-down"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No instance of {{ $labels.service }} serves.
      - alert: ClusterctlCriticalProblem
        # Of any kind, also one that a later release adds. Those that another rule reports are left out.
        expr: >-
          cluster:clusterctl_problem:max{severity="critical"}
          unless on (cluster, service) ALERTS{alertname="ClusterctlServiceDown"}
          unless (cluster:clusterctl_problem:max{kind="no-quorum"} and on (cluster) ALERTS{alertname="ClusterctlNoQuorum"})
          unless (cluster:clusterctl_problem:max{kind="no-leader"} and on (cluster) ALERTS{alertname="ClusterctlNoLeader"})
          unless (cluster:clusterctl_problem:max{kind="brake"} and on (cluster) ALERTS{alertname="ClusterctlFailoverBrake"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: There is a critical problem of the kind {{ $labels.kind }}. Run 'clusterctl status'.
      - alert: ClusterctlNeedsAttention
        # These warnings have no other metric, and most of them end in an outage.
        expr: cluster:clusterctl_problem:max{severity="warning", kind=~"expiry|registration|shim|machine|old-shim|missing-master|overcommitted|out-of-memory"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: There is a problem of the kind {{ $labels.kind }}. Run 'clusterctl status'.
      - alert: ClusterctlServiceDegraded
        expr: >-
          0 < max by (cluster, service) (clusterctl_service_serving_instances)
          < max by (cluster, service) (clusterctl_service_desired_instances)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Some instances of {{ $labels.service }} do not serve.
      - alert: ClusterctlRouteFailing
        # The proxies share a route's requests, so their rates add up.
        expr: >-
          sum by (cluster, service, route) (max by (cluster, service, route, host) (rate(clusterctl_route_errors_total[5m])))
          / sum by (cluster, service, route) (max by (cluster, service, route, host) (rate(clusterctl_route_requests_total[5m]))) > 0.05
          and sum by (cluster, service, route) (max by (cluster, service, route, host) (increase(clusterctl_route_errors_total[5m]))) >= 10
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.route }} fail."
      - alert: ClusterctlRouteSlow
        expr: >-
          sum by (cluster, service, route) (max by (cluster, service, route, host) (rate(clusterctl_route_response_seconds_total[5m])))
          / sum by (cluster, service, route) (max by (cluster, service, route, host) (rate(clusterctl_route_responses_total[5m]))) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.route }} takes {{ $value | humanizeDuration }} on average to answer."
      - alert: ClusterctlInstanceRestarting
        expr: max by (cluster, service, index, host) (increase(clusterctl_instance_restarts_total[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }}/{{ $labels.index }} on {{ $labels.host }} keeps restarting."
      - alert: ClusterctlRolloutStuck
        expr: max by (cluster, service) (clusterctl_service_rollout_in_progress) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The rollout of {{ $labels.service }} has not finished within an hour.
      - alert: ClusterctlJobFailed
        expr: min by (cluster, service) (clusterctl_job_last_run_succeeded) == 0
        labels: {severity: warning}
        annotations:
          summary: The last run of {{ $labels.service }} failed.
