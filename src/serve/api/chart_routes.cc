// The routes that give the samples of the charts.
#include <cmath>
#include <nlohmann/json.hpp>
#include <utility>

#include "protocol/records.h"
#include "serve/api/host_survey.h"

namespace cctl::serve {
namespace {

constexpr Millis kUsagePatience{15'000};

// The values are those of protocol::SeriesPoint.
using ChartPoints = std::map<WallTime, std::vector<double>>;

SurveyedHosts proxyHosts(const Call& call) {
  SurveyedHosts hosts;
  if (const auto view = call.api.cluster.model().service(ServiceName(kIngressService)))
    for (const auto& [index, host] : view->desired.placement) hosts.emplace(host);
  return hosts;
}

Result<HostName> usageHost(const Call& call) {
  const Filter& filter = call.filter;
  CCTL_CHECK(call.checkFilteredNames());
  if (filter.service ? !filter.index : !filter.host)
    return fail(Code::kUsage, "usage needs the parameter host, or service and index");
  if (filter.host) return *filter.host;
  const auto view = call.api.cluster.model().service(*filter.service);
  if (!view || !view->desired.placement.contains(*filter.index))
    return fail(Code::kNotFound, "{} is not placed on a host", filter.target());
  return HostName(view->desired.placement.at(*filter.index));
}

Result<WallTime> chartStart(const Call& call) {
  const WallTime now = SystemClock().wall();
  CCTL_TRY(const auto since, call.parameters.time("since", now));
  return since.value_or(now - std::chrono::hours(1));
}

// Whether the samples leave no time in which the instance could have been elsewhere.
bool spansPeriod(const ChartPoints& samples, WallTime since) {
  constexpr Millis kLongestGap = std::chrono::minutes(2);
  for (const auto& [at, values] : samples)
    if (at > since && at - std::exchange(since, at) > kLongestGap) return false;
  return !samples.empty();
}

// The hosts whose stored points a chart needs. Finding the former ones takes a request to each.
Result<SurveyedHosts> hostsOfChart(const Call& call, const Target& target, SurveyedHosts current,
                                   const ChartPoints& recent, WallTime since) {
  if (spansPeriod(recent, since) || !call.api.cluster.model().service(target.service))
    return current;
  CCTL_TRY(HostsOfPeriod former, hostsSince(call, target, since));
  current.merge(former.had_it);
  return current;
}

Result<ChartPoints> storedPoints(const Call& call, const protocol::SeriesRequest& request,
                                 const SurveyedHosts& hosts) {
  const auto ask = [&](ops::ShimClient& shim, Deadline deadline) {
    return shim.call<protocol::SeriesReply>(request, deadline, &call.gone);
  };
  CCTL_TRY(const auto by_host, surveyHosts<protocol::SeriesReply>(
                                   call, *call.api.cluster.model().snapshot(), ask, hosts));
  // Proxies share the requests. An instance that moves is on one host at a time.
  const bool adds_up = request.key.kind == protocol::kRouteSeries;
  ChartPoints points;
  for (const auto& [host, reply] : by_host)
    for (const protocol::SeriesPoint& point : reply.points) {
      std::vector<double>& values = points[point.at];
      values.resize(protocol::kSeriesValues);
      for (size_t i = 0; i < std::min(values.size(), point.values.size()); ++i)
        values[i] = adds_up ? values[i] + point.values[i] : std::max(values[i], point.values[i]);
    }
  return points;
}

// The samples in memory are finer than the stored ones, and replace them.
ChartPoints joinPoints(const Call& call, ChartPoints stored, ChartPoints recent, WallTime since) {
  std::erase_if(stored, [&](const auto& point) {
    const auto sample = recent.upper_bound(point.first - protocol::kSeriesStep);
    return sample != recent.end() && sample->first <= point.first;
  });
  recent.merge(stored);
  if (call.parameters.has("since")) recent.erase(recent.begin(), recent.lower_bound(since));
  return recent;
}

// Samples as columns, which is what chart libraries take.
Json chartJson(const ChartPoints& points,
               const std::function<Json(const std::vector<double>&)>& sample_of) {
  Json time = Json::array(), series = Json::object();
  for (const auto& [at, values] : points) {
    time.push_back(std::chrono::duration<double>(at.time_since_epoch()).count());
    const Json sample = sample_of(values);
    for (const auto& member : sample.items()) series[member.key()].push_back(member.value());
  }
  return {{"format", 1}, {"time", time}, {"series", series}};
}

ChartPoints recentUsage(const protocol::UsageReply& usage, bool is_of_instance) {
  ChartPoints points;
  if (!is_of_instance)
    for (const protocol::HostUsage& point : usage.host)
      points[point.at] = protocol::seriesValues(point, usage.cpus);
  else if (!usage.instances.empty())
    for (const protocol::UsagePoint& point : usage.instances.front().points)
      points[point.at] = protocol::seriesValues(point);
  return points;
}

Json usageSample(const std::vector<double>& values, bool is_of_instance) {
  const auto whole = [&](size_t i) { return std::llround(values[i]); };
  Json sample = {{"cpu", values[0]}, {"memory", whole(1)}};
  if (is_of_instance)
    sample.update({{"disk_read", whole(2)}, {"disk_written", whole(3)}});
  else
    sample.update({{"disk_used", whole(2)}, {"net_received", whole(3)}, {"net_sent", whole(4)}});
  return sample;
}

Json latestUsageJson(const Placed& placed,
                     const std::map<HostName, protocol::UsageReply>& by_host) {
  Json json = {{"instance", placed.instance.text()},
               {"host", placed.host.str()},
               {"cpu", nullptr},
               {"memory", nullptr}};
  const auto reply = by_host.find(placed.host);
  if (reply == by_host.end()) return json;
  for (const protocol::InstanceUsage& usage : reply->second.instances)
    if (usage.instance.service == placed.instance.service.str() &&
        usage.instance.index == placed.instance.index && !usage.points.empty())
      json.update({{"cpu", usage.points.back().cpu}, {"memory", usage.points.back().memory}});
  return json;
}

Json trafficSample(const std::vector<double>& values) {
  const protocol::Traffic rate{values[0], values[1], values[2], values[3]};
  const std::optional<double> seconds = rate.responseSeconds();
  return {{"requests", rate.requests},
          {"errors", rate.errors},
          {"response_seconds", seconds ? Json(*seconds) : Json()}};
}

}  // namespace

Answer getUsage(const Call& call) {
  CCTL_TRY(const HostName name, usageHost(call));
  CCTL_TRY(const WallTime since, chartStart(call));
  const Filter& filter = call.filter;
  SilentSink sink;
  const auto pool = call.api.cluster.borrowHosts(sink, &call.gone);
  pool->begin({name}, ops::Need::kShim);
  CCTL_TRY(ops::HostConnection * host, pool->await(name).transform_error([](const Error& error) {
    return Error{Code::kUnreachable, error.message};
  }));
  const protocol::UsageRequest request{filter.service ? filter.service->str() : "", filter.index,
                                       true};
  CCTL_TRY(const auto usage, host->shim->call<protocol::UsageReply>(
                                 request, Deadline::in(kUsagePatience), &call.gone));
  const bool is_of_instance = filter.service.has_value();
  const protocol::SeriesKey key{is_of_instance ? protocol::kInstanceSeries : protocol::kHostSeries,
                                request.service, filter.index ? std::to_string(*filter.index) : ""};
  ChartPoints recent = recentUsage(usage, is_of_instance);
  SurveyedHosts hosts = {name};
  if (is_of_instance) {
    CCTL_TRY(hosts, hostsOfChart(call, {*filter.service, filter.index}, hosts, recent, since));
  }
  CCTL_TRY(ChartPoints stored, storedPoints(call, {key, since}, hosts));
  Json json = chartJson(joinPoints(call, std::move(stored), std::move(recent), since),
                        [&](const auto& values) { return usageSample(values, is_of_instance); });
  json["host"] = name.str();
  return jsonResponse(json);
}

// It has the rows of getInstances(), and asks only the hosts of the requested page.
Answer getLatestUsage(const Call& call) {
  CCTL_CHECK(call.checkFilteredNames());
  const auto summary = call.api.summaries.current();
  Page page(call.filter);
  Placement listed;
  SurveyedHosts hosts;
  for (const auto& [name, service] : summary->services)
    for (const InstanceRow& row : service.rows)
      if (call.filter.covers(name.str(), row.host) && page.wantsNext()) {
        listed.push_back({{name, row.index}, HostName(std::string(row.host))});
        hosts.insert(listed.back().host);
      }
  const protocol::UsageRequest request{call.filter.service ? call.filter.service->str() : "",
                                       std::nullopt, false};
  const auto ask = [&](ops::ShimClient& shim, Deadline deadline) {
    return shim.call<protocol::UsageReply>(request, deadline, &call.gone);
  };
  CCTL_TRY(const auto by_host,
           surveyHosts<protocol::UsageReply>(call, *summary->snapshot, ask, hosts));
  for (const Placed& placed : listed) page.add(latestUsageJson(placed, by_host));
  return page.response("instances");
}

Answer getTraffic(const Call& call) {
  CCTL_CHECK(call.checkFilteredNames());
  CCTL_TRY(const WallTime since, chartStart(call));
  const protocol::TrafficRequest request{
      .service = call.filter.service ? call.filter.service->str() : "",
      .route = call.parameters.text("route"),
      .history = true};
  const auto ask = [&](ops::ShimClient& shim, Deadline deadline) {
    return askTraffic(shim, request, deadline, call.gone);
  };
  const SurveyedHosts proxies = proxyHosts(call);
  CCTL_TRY(auto by_host, surveyHosts<protocol::TrafficReply>(
                             call, *call.api.cluster.model().snapshot(), ask, proxies));
  std::vector<protocol::TrafficReply> replies;
  replies.reserve(by_host.size());
  for (auto& [host, reply] : by_host) replies.push_back(std::move(reply));
  ChartPoints recent;
  for (const protocol::TrafficPoint& point : protocol::sumTraffic(replies).history)
    recent[point.at] = protocol::seriesValues(point.rate);
  const protocol::SeriesKey key{protocol::kRouteSeries, request.service, request.route};
  CCTL_TRY(
      const SurveyedHosts hosts,
      hostsOfChart(call, {ServiceName(kIngressService), std::nullopt}, proxies, recent, since));
  CCTL_TRY(ChartPoints stored, storedPoints(call, {key, since}, hosts));
  return jsonResponse(
      chartJson(joinPoints(call, std::move(stored), std::move(recent), since), trafficSample));
}

}  // namespace cctl::serve
