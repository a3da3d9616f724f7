#include "serve/api/metrics.h"

#include <algorithm>

#include "base/version.h"
#include "ops/teams/team_services.h"
#include "serve/api/link_totals.h"
#include "serve/core/problems.h"

namespace cctl::serve {
namespace {

std::string metricLabel(std::string_view name, std::string_view value) {
  std::string text = fmt::format("{}=\"", name);
  for (const char c : value) {
    if (c == '\\' || c == '"' || c == '\n') text += '\\';
    text += c == '\n' ? 'n' : c;
  }
  return text + '"';
}

std::string instanceLabels(std::string_view service, int index, std::string_view host) {
  return fmt::format("{},index=\"{}\",{}", metricLabel("service", service), index,
                     metricLabel("host", host));
}

double secondsOf(Millis duration) { return std::chrono::duration<double>(duration).count(); }

// Groups the samples of each metric, as the format requires. Names ending in _total are counters.
class Exposition {
 public:
  // `name` and `help` are literals.
  template <typename Number>
  void add(std::string_view name, std::string_view help, std::string_view labels, Number value) {
    std::string& text = families_[name];
    if (text.empty())
      text = fmt::format("# HELP clusterctl_{0} {1}\n# TYPE clusterctl_{0} {2}\n", name, help,
                         name.ends_with("_total") ? "counter" : "gauge");
    text += labels.empty() ? fmt::format("clusterctl_{} {}\n", name, +value)
                           : fmt::format("clusterctl_{}{{{}}} {}\n", name, labels, +value);
  }
  std::string text() const {
    std::string all;
    for (const auto& [name, family] : families_) all += family;
    return all;
  }

 private:
  std::map<std::string_view, std::string> families_;
};

void addMasterMetrics(const ClusterSummary& summary, Exposition& out) {
  const MasterView& master = summary.snapshot->master;
  out.add("master_info", "The version and the cluster of this master.",
          metricLabel("version", kVersion) + "," +
              metricLabel("cluster", summary.snapshot->inventory->cluster),
          1);
  out.add("master_leads", "Whether this master is the leader.", "", master.leads);
  out.add("master_leader_known", "Whether this master knows a leader.", "", !master.leader.empty());
  out.add("registry_quorum", "Whether the registry has a quorum.", "", master.has_quorum);
  out.add("failover_paused", "Whether an operator paused failover.", "",
          !master.failover.paused_by.empty());
  out.add("failover_brake", "Whether the brake holds failovers back.", "", !master.brake.empty());
  const std::vector<ClusterProblem> problems = currentProblems(summary);
  for (const bool critical : {true, false})
    out.add("problems", "The number of current problems.",
            metricLabel("severity", critical ? "critical" : "warning"),
            std::count_if(problems.begin(), problems.end(),
                          [&](const ClusterProblem& one) { return one.critical == critical; }));
  for (const ClusterProblem& one : problems)
    out.add("problem", "A current problem.",
            fmt::format("{},{},{},{},{}{}", metricLabel("kind", one.kindName()),
                        metricLabel("severity", one.critical ? "critical" : "warning"),
                        metricLabel("service", one.service),
                        metricLabel("index", one.index ? std::to_string(*one.index) : ""),
                        metricLabel("host", one.host),
                        one.item.empty() ? "" : "," + metricLabel("item", one.item)),
            1);
}

void addHostMetrics(const HostView& host, Exposition& out) {
  const std::string labels = metricLabel("host", host.name.str());
  const bool is_up = host.state == HostState::kUp;
  out.add("host_up", "Whether this master has a working session to the host.", labels, is_up);
  out.add("host_down", "Whether the host was declared down.", labels,
          host.state == HostState::kDown);
  out.add("host_drained", "Whether the host is drained.", labels, host.drained);
  const HostFigures& figures = host.figures;
  if (!is_up || figures.memory_total == 0) return;
  if (host.cpus > 0) out.add("host_cpus", "The number of CPUs.", labels, host.cpus);
  out.add("host_cpu_busy_ratio", "The busy share of all CPUs.", labels, figures.cpu);
  out.add("host_memory_used_bytes", "Memory that is not available.", labels, figures.memory_used);
  out.add("host_memory_size_bytes", "All memory.", labels, figures.memory_total);
  out.add("host_disk_used_bytes", "Used space on the file system of the shim's root.", labels,
          figures.disk_used);
  out.add("host_disk_size_bytes", "The size of the file system of the shim's root.", labels,
          figures.disk_total);
}

void addCapacityMetrics(const Capacity& capacity, Exposition& out) {
  out.add("can_lose_any_host", "Whether every service would outlast the loss of any one host.", "",
          capacity.critical.empty());
  for (const ZoneRisk& zone : capacity.zones)
    out.add("can_lose_zone", "Whether every service would outlast the loss of these hosts.",
            metricLabel("label", zone.label) + "," + metricLabel("value", zone.value),
            zone.canBeLost());
  for (const auto& [host, reserved] : capacity.reserved) {
    const std::string labels = metricLabel("host", host.str());
    out.add("host_memory_reserved_bytes", "The sum of the instances' memory limits.", labels,
            reserved.memory);
    out.add("host_cpus_reserved", "The sum of the instances' CPU limits.", labels,
            static_cast<double>(reserved.cpu) / 1000);
    out.add("host_instances_without_memory_limit", "Instances that reserve no memory.", labels,
            reserved.without_memory_limit);
    out.add("host_instances_without_cpu_limit", "Instances that reserve no CPU.", labels,
            reserved.without_cpu_limit);
  }
  for (const auto& [host, outcome] : capacity.critical)
    for (const auto& [name, ids] :
         {std::pair("stuck", &outcome.stuck), std::pair("overcommitted", &outcome.overcommitted),
          std::pair("without-failover", &outcome.without_failover)})
      for (const InstanceId& id : *ids)
        out.add("instance_at_risk",
                "An instance that would not be replaced well if its host were lost.",
                instanceLabels(id.service.str(), id.index, host.str()) + "," +
                    metricLabel("outcome", name),
                1);
}

void addTeamMetrics(const ClusterSnapshot& cluster, Exposition& out) {
  for (const auto& [name, team] : cluster.inventory->teams) {
    const std::string labels = metricLabel("team", name);
    out.add("team_memory_quota_bytes", "The memory that the team's instances may have.", labels,
            team.memory);
    out.add("team_memory_used_bytes", "What the team's deployed instances take of its quota.",
            labels, usedMemoryOfTeam(cluster, team));
  }
}

void addServiceMetrics(const ServiceName& name, const ServiceSummary& service, Exposition& out) {
  const std::string labels = metricLabel("service", name.str());
  out.add("service_info", "The deployed version.",
          labels + "," + metricLabel("version", service.view->desired.version), 1);
  out.add("service_desired_instances", "Instances that should run.", labels, service.desired);
  out.add("service_ready_instances", "Instances that should run and are ready.", labels,
          service.ready);
  if (!service.is_job)
    out.add("service_serving_instances",
            "Instances that are ready, are published, and pass their repeated readiness check.",
            labels, service.serving);
  out.add("service_rollout_in_progress", "Whether a rollout is in progress or incomplete.", labels,
          service.view != nullptr && ops::isOpen(service.view->desired));
  for (const InstanceRow& row : service.instances) {
    const std::string instance = instanceLabels(name.str(), row.index, row.host);
    out.add("instance_ready", "Whether the instance is ready.", instance,
            service.standingOf(row).couldServe());
    if (!service.is_job)
      out.add("instance_serving", "Whether the instance serves.", instance, row.serves);
    if (service.replica_set)
      out.add("instance_primary", "Whether the instance is the primary of its service.", instance,
              std::ranges::count(service.replica_set->primaries, row.index) > 0);
    if (row.status == nullptr) continue;
    out.add("instance_restarts_total", "Automatic restarts since a command started the instance.",
            instance, row.status->restarts);
    if (const protocol::BackupStatus* backup = service.backupOf(row)) {
      const protocol::BackupSuccess last = backup->last.value_or(protocol::BackupSuccess());
      out.add("backup_last_success_timestamp_seconds",
              "When the last successful backup began; 0 without one.", instance,
              secondsOf(last.at.time_since_epoch()));
      out.add("backup_last_success_bytes", "The size of the data in the last successful backup.",
              instance, last.bytes);
      out.add("backup_last_check_timestamp_seconds",
              "When the repository last passed a check; 0 if never.", instance,
              secondsOf(backup->check.at.value_or(WallTime()).time_since_epoch()));
      out.add("backup_last_verify_timestamp_seconds",
              "When a trial restore last succeeded; 0 if never.", instance,
              secondsOf(backup->verify.at.value_or(WallTime()).time_since_epoch()));
    }
    if (!row.status->job || !row.status->job->last_run) continue;
    const protocol::JobRun& run = *row.status->job->last_run;
    out.add("job_last_run_succeeded", "Whether the job's last run succeeded.", instance,
            run.succeeded);
    if (run.is_unknown) continue;
    out.add("job_last_run_timestamp_seconds", "When the job's last run began.", instance,
            secondsOf(run.started.time_since_epoch()));
  }
}

void addUsageMetrics(const HostName& host, const protocol::UsageReply& usage, Exposition& out) {
  const std::string labels = metricLabel("host", host.str());
  out.add("host_network_received_bytes_total", "Bytes received on all interfaces but loopback.",
          labels, usage.net_received);
  out.add("host_network_sent_bytes_total", "Bytes sent on all interfaces but loopback.", labels,
          usage.net_sent);
  for (const protocol::InstanceUsage& one : usage.instances) {
    const std::string instance =
        instanceLabels(one.instance.service, one.instance.index, host.str());
    out.add("instance_processes", "The number of the instance's processes.", instance,
            one.processes);
    out.add("instance_cpu_seconds_total", "CPU time of the instance's processes.", instance,
            secondsOf(one.cpu_total));
    out.add("instance_disk_read_bytes_total", "Bytes read from disks.", instance, one.read_total);
    out.add("instance_disk_written_bytes_total", "Bytes written to disks.", instance,
            one.write_total);
    if (!one.points.empty())
      out.add("instance_memory_bytes", "Resident memory of the instance's processes.", instance,
              one.points.back().memory);
  }
}

void addCertificateMetrics(const ops::IngressReport& ingress, Exposition& out) {
  for (const ops::RouteStatus& route : ingress.routes)
    if (route.expires)
      out.add("route_certificate_expiry_timestamp_seconds", "When the route's certificate expires.",
              fmt::format("{},{}", metricLabel("service", route.service),
                          metricLabel("route", route.url.substr(route.url.find("//") + 2))),
              secondsOf(route.expires->time_since_epoch()));
}

void addTrafficMetrics(const HostName& host, const protocol::TrafficReply& traffic,
                       Exposition& out) {
  for (const protocol::RouteTraffic& one : traffic.routes) {
    const std::string labels =
        fmt::format("{},{},{}", metricLabel("service", one.service),
                    metricLabel("route", one.route), metricLabel("host", host.str()));
    out.add("route_requests_total", "Requests for the route.", labels, one.total.requests);
    out.add("route_errors_total", "Answers with a 5xx status, also from the proxy.", labels,
            one.total.errors);
    out.add("route_responses_total", "Answers from instances.", labels, one.total.answers);
    out.add("route_response_seconds_total", "Time until the headers of answers from instances.",
            labels, one.total.seconds);
  }
}

void addLinkMetrics(const HostName& host, const std::vector<protocol::LinkStatus>& links,
                    Exposition& out) {
  for (const LinkTotal& link : totalLinks({{host, links}})) {
    const std::string labels = fmt::format(
        "{},{},{},{}", metricLabel("service", link.service), metricLabel("link", link.name),
        metricLabel("target", link.target), metricLabel("host", host.str()));
    out.add("link_up", "Whether the host forwards the link.", labels, link.problems.empty());
    if (!link.problems.empty()) continue;  // the counts are unknown, and must not seem to fall
    out.add("link_open_connections", "Connections that reach an endpoint.", labels, link.open);
    out.add("link_waiting_connections", "Connections that wait for an endpoint.", labels,
            link.waiting);
    out.add("link_failed_connections_total", "Connections that never reached an endpoint.", labels,
            link.failed);
  }
}

}  // namespace

uint64_t usedMemoryOfTeam(const ClusterSnapshot& cluster, const Team& team) {
  return ops::usedMemoryOfTeam(*cluster.inventory, team, [&](const ServiceName& service) {
    const auto found = cluster.services.find(service);
    return found != cluster.services.end() ? found->second->desired.placement.size() : 0;
  });
}

std::string metricsText(const ClusterSummary& summary, const Capacity& capacity,
                        const std::map<HostName, HostMetrics>& hosts) {
  Exposition out;
  addMasterMetrics(summary, out);
  addCertificateMetrics(*summary.snapshot->ingress, out);
  for (const auto& [name, host] : summary.snapshot->hosts) addHostMetrics(*host, out);
  if (summary.snapshot->master.loaded) {
    addCapacityMetrics(capacity, out);
    addTeamMetrics(*summary.snapshot, out);
  }
  for (const auto& [name, service] : summary.services)
    if (service.view != nullptr) addServiceMetrics(name, service, out);
  for (const auto& [host, metrics] : hosts) {
    addUsageMetrics(host, metrics.usage, out);
    addLinkMetrics(host, metrics.links, out);
    addTrafficMetrics(host, metrics.traffic, out);
  }
  return out.text();
}

}  // namespace cctl::serve
