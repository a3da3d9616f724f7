#include "protocol/traffic.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(Traffic) {
  v("requests", m.requests), v("errors", m.errors), v("answers", m.answers);
  v("seconds", m.seconds);
}
CCTL_DESCRIBE(Answers) {
  v("total", m.total), v.maybe("errors", m.errors), v.maybe("unavailable", m.unavailable);
  v.maybe("rejected", m.rejected);
  v.maybe("succeeded", m.succeeded);
}
CCTL_DESCRIBE(RouteTraffic) {
  v("route", m.route), v("service", m.service), v("total", m.total), v("rate", m.rate);
  v.maybe("recent", m.recent), v.maybe("busy_for", m.busy_for),
      v.maybe("may_be_busy", m.may_be_busy);
  v.maybe("failing_for", m.failing_for), v.maybe("unusable_for", m.unusable_for);
  v.maybe("recovered", m.has_recovered);
}
CCTL_DESCRIBE(ServerTraffic) {
  v("service", m.service), v("address", m.address), v("total", m.total);
  v.maybe("recent", m.recent), v.maybe("hanging_for", m.hanging_for);
  v.maybe("recovered", m.has_recovered);
}
CCTL_DESCRIBE(OpenRequests) { v("requests", m.requests), v("streams", m.streams); }
CCTL_DESCRIBE(TrafficPoint) { v("at", m.at), v("rate", m.rate); }
CCTL_DESCRIBE(TrafficRequest) {
  v.maybe("service", m.service), v.maybe("route", m.route), v.maybe("history", m.history);
  v.maybe("servers", m.servers), v.maybe("fresh", m.is_fresh), v.maybe("renewed", m.renewed);
}
CCTL_DESCRIBE(TrafficReply) {
  v("routes", m.routes), v("history", m.history), v.maybe("servers", m.servers);
  v.maybe("frozen", m.is_frozen), v.maybe("open", m.open);
}

CCTL_DEFINE_REQUEST(TrafficRequest, "traffic", kNone)
CCTL_DEFINE_REPLY(TrafficReply)

void Traffic::add(const Traffic& other, double factor) {
  requests += other.requests * factor;
  errors += other.errors * factor;
  answers += other.answers * factor;
  seconds += other.seconds * factor;
}

std::optional<double> Traffic::responseSeconds() const {
  return answers > 0 ? std::optional(seconds / answers) : std::nullopt;
}

Answers& Answers::operator+=(const Answers& other) {
  total += other.total;
  errors += other.errors;
  unavailable += other.unavailable;
  rejected += other.rejected;
  succeeded += other.succeeded;
  return *this;
}

void addRecent(RecentAnswers& sum, const RecentAnswers& more) {
  sum.resize(std::max(sum.size(), more.size()));
  for (size_t i = 0; i < more.size(); ++i) sum[i] += more[i];
}

TrafficReply sumTraffic(const std::vector<TrafficReply>& replies) {
  std::map<std::string, RouteTraffic> routes;
  std::map<WallTime, Traffic> history;
  std::map<std::string, ServerTraffic> servers;
  for (const TrafficReply& reply : replies) {
    for (const RouteTraffic& one : reply.routes) {
      const auto [sum, is_new] = routes.try_emplace(one.route, one);
      if (is_new) continue;
      sum->second.total.add(one.total);
      sum->second.rate.add(one.rate);
      addRecent(sum->second.recent, one.recent);
      sum->second.busy_for = std::max(sum->second.busy_for, one.busy_for);
      sum->second.may_be_busy |= one.may_be_busy;
      sum->second.has_recovered |= one.has_recovered;
      sum->second.failing_for = std::max(sum->second.failing_for, one.failing_for);
    }
    for (const ServerTraffic& one : reply.servers) {
      const auto [sum, is_new] = servers.try_emplace(one.address + " " + one.service, one);
      if (is_new) continue;
      sum->second.total += one.total;
      sum->second.has_recovered |= one.has_recovered;
      sum->second.hanging_for = std::max(sum->second.hanging_for, one.hanging_for);
      addRecent(sum->second.recent, one.recent);
    }
    for (const TrafficPoint& point : reply.history) history[point.at].add(point.rate);
  }
  TrafficReply sum;
  for (const auto& [route, one] : routes) sum.routes.push_back(one);
  for (const auto& [at, rate] : history) sum.history.push_back({at, rate});
  for (const auto& [address, one] : servers) sum.servers.push_back(one);
  return sum;
}

}  // namespace cctl::protocol
