# Every master reports the whole cluster, so the rules aggregate over the masters.
groups:
  - name: clusterctl
    rules:
      - alert: ClusterctlNoLeader
        expr: absent(clusterctl_master_leads == 1)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No master leads, so host failures are not handled.
      - alert: ClusterctlNoQuorum
        expr: max(clusterctl_registry_quorum) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The registry has no quorum. Run 'clusterctl registry status'.
      - alert: ClusterctlFailoverBrake
        expr: max(clusterctl_failover_brake) == 1
        labels: {severity: critical}
        annotations:
          summary: Too many hosts are down, and failover is on hold.
      - alert: ClusterctlHostUnreachable
        expr: max by (host) (clusterctl_host_up) == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: No master can reach {{ $labels.host }}.
      - alert: ClusterctlDiskAlmostFull
        expr: max by (host) (clusterctl_host_disk_used_bytes / clusterctl_host_disk_size_bytes) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.host }} is {{ $value | humanizePercentage }} full.
      - alert: ClusterctlServiceDown
        expr: >-
          max by (service) (clusterctl_service_ready_instances) == 0
          and max by (service) (clusterctl_service_desired_instances) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No instance of {{ $labels.service }} is ready.
      - alert: ClusterctlServiceDegraded
        expr: >-
          0 < max by (service) (clusterctl_service_ready_instances)
          < max by (service) (clusterctl_service_desired_instances)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Some instances of {{ $labels.service }} are not ready.
      - alert: ClusterctlRouteFailing
        # The proxies share a route's requests, so their rates add up.
        expr: >-
          sum by (service, route) (max by (service, route, host) (rate(clusterctl_route_errors_total[5m])))
          / sum by (service, route) (max by (service, route, host) (rate(clusterctl_route_requests_total[5m]))) > 0.05
          and sum by (service, route) (max by (service, route, host) (increase(clusterctl_route_errors_total[5m]))) >= 10
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.route }} fail."
      - alert: ClusterctlRouteSlow
        expr: >-
          sum by (service, route) (max by (service, route, host) (rate(clusterctl_route_response_seconds_total[5m])))
          / sum by (service, route) (max by (service, route, host) (rate(clusterctl_route_responses_total[5m]))) > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.route }} takes {{ $value | humanizeDuration }} on average to answer."
      - alert: ClusterctlInstanceRestarting
        expr: max by (service, index, host) (increase(clusterctl_instance_restarts_total[15m])) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.service }}/{{ $labels.index }} on {{ $labels.host }} keeps restarting."
      - alert: ClusterctlRolloutStuck
        expr: max by (service) (clusterctl_service_rollout_in_progress) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The rollout of {{ $labels.service }} has not finished within an hour.
      - alert: ClusterctlJobFailed
        expr: min by (service) (clusterctl_job_last_run_succeeded) == 0
        labels: {severity: warning}
        annotations:
          summary: The last run of {{ $labels.service }} failed.
