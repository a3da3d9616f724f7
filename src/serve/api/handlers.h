// What a route's handler is given, and the handlers themselves. routes.cc maps paths to them.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "http/message.h"
#include "serve/api/access.h"
#include "serve/api/access_audit.h"
#include "serve/api/authenticator.h"
#include "serve/api/change_feed.h"
#include "serve/api/command_runner.h"
#include "serve/api/log_streams.h"
#include "serve/api/operations.h"
#include "serve/api/parameters.h"
#include "serve/api/quorum_outage.h"
#include "serve/consul/consul_index.h"
#include "serve/core/capacity.h"
#include "serve/core/cluster_access.h"
#include "serve/core/cluster_summary.h"
#include "serve/core/expiries.h"

namespace cctl::serve {

// The state that all requests share.
struct ApiState {
  ApiState(ClusterAccess& access, CommandRunner& commands) : cluster(access), runner(commands) {}

  ClusterAccess& cluster;
  CommandRunner& runner;
  SystemClock clock;
  SummaryCache summaries{cluster.model()};
  CapacityCache capacity;
  Authenticator authenticator{cluster.registers(), clock,
                              [&model = cluster.model()](const std::vector<ops::ApiToken>& tokens) {
                                model.setTokenExpiries(expiriesOfTokens(tokens));
                              }};
  ChangeFeed feed{cluster.model()};
  ConsulIndex consul_index;
  QuorumOutage quorum_outage{cluster.model(), clock};
  AccessAudit audit{cluster, clock};
  Operations operations{cluster, runner, feed};
  ThreadBudget reader_threads{256};  // for requests that ask many hosts at once
  LogStreams log_streams{runner};
  ThreadBudget uploads{8};
  bool owns_store = false;  // as in ApiOptions
  CancelToken stopping;
};

struct PostedCommand;

// One request. A streamed response keeps a copy.
struct Call {
  ApiState& api;
  const http::Request& request;
  const CancelToken& gone;
  std::vector<std::string> captures{};  // the path segments at the route's wildcards
  Parameters parameters{};
  Filter filter{};
  std::string secret{};
  Principal principal{};
  Demand demand{};                          // that the principal was authorized for
  std::shared_ptr<void> slot{};             // counts it among the requests that contact hosts
  std::shared_ptr<PostedCommand> posted{};  // set by readPostedCommand()
  std::string text{};                       // what it asks for, for the audit

  // False once the token is revoked or expired. Long requests check it.
  bool isStillAuthorized() const { return api.authenticator.find(secret).has_value(); }
  // kNotFound if the master does not know the name.
  [[nodiscard]] Result<ServiceName> knownService(const std::string& name) const;
  [[nodiscard]] Result<HostName> knownHost(const std::string& name) const;
  [[nodiscard]] Result<void> checkFilteredNames() const;
  size_t countHosts() const;  // that the filter leaves
  // Waits for the threads with which so many hosts are asked. Hold the result meanwhile.
  [[nodiscard]] Result<std::shared_ptr<void>> takeThreads(size_t hosts) const;
};

class SilentSink final : public ops::EventSink {
 public:
  void onEvent(const ops::OpEvent& /*event*/) override {}
};

// An error becomes a response with the status that its code stands for.
using Answer = Result<http::Response>;

constexpr Millis kPingEvery{5'000};  // on an event stream that is otherwise silent

Error noSuchService(const std::string& name);
Error noSuchHost(const std::string& name);
// For service discovery, where a list that is merely not known yet would withdraw all endpoints.
[[nodiscard]] Result<void> requireLoaded(const ClusterSnapshot& snapshot);

Json apiErrorJson(const Error& error);  // {"format", "error", "code"}
http::Response jsonResponse(const Json& body, int status = 200);
http::Response errorResponse(int status, const std::string& message);
http::Response errorResponse(const Error& error);
http::Response eventStreamResponse(std::function<void(const http::BodyWriter&)> stream);

// Counts all matches of a list, and keeps those that the filter's offset and limit select.
class Page {
 public:
  explicit Page(const Filter& filter) : offset_(filter.offset), limit_(filter.limit) {}
  // Counts a match. If it returns true, add() that match.
  bool wantsNext() {
    ++total_;
    return total_ > offset_ && total_ - offset_ <= limit_;
  }
  void add(const Json& item);
  // {"format", "total", "offset", KEY: [items]}, with the members of `others`.
  http::Response response(const std::string& key) const;
  http::Response response(const std::string& key, Json others) const;

 private:
  const size_t offset_;
  const size_t limit_;
  size_t total_ = 0;
  std::string items_;
};

// session_routes.cc
Answer getHealth(const Call& call);
Answer getOpenApi(const Call& call);
Answer getExecutable(const Call& call);
Answer getSession(const Call& call);
Answer postSession(const Call& call);
Answer deleteSession(const Call& call);
Answer getStream(const Call& call);

// model_routes.cc: answered from memory
Answer getOverview(const Call& call);
Answer getProblems(const Call& call);
Answer getInstances(const Call& call);
Answer getServices(const Call& call);
Answer getService(const Call& call);
Answer getHosts(const Call& call);
Answer getHost(const Call& call);
Answer getEndpoints(const Call& call);

// command_routes.cc: answered by a command of the CLI
Answer getStatus(const Call& call);
Answer getHistory(const Call& call);
Answer getEvents(const Call& call);
Answer getLogs(const Call& call);
Answer getDependencies(const Call& call);
Answer getAlerts(const Call& call);
// The instances that `logs` would read now.
std::set<Placed> loggedInstances(ApiState& api, const Filter& filter);

// remote_routes.cc
[[nodiscard]] Result<Demand> readPostedCommand(Call& call);
Answer postCommand(const Call& call);
Answer putRelease(const Call& call);

// host_routes.cc: answered by requests to shims
Answer getReleases(const Call& call);
Answer getUsage(const Call& call);
Answer getLatestUsage(const Call& call);
Answer getLinks(const Call& call);
Answer getTraffic(const Call& call);
Answer getMetrics(const Call& call);

// crash_routes.cc
Answer getCrashes(const Call& call);

// settings.cc
Answer getSettings(const Call& call);

// timeline_routes.cc
Answer getTimeline(const Call& call);

// action_routes.cc
// For a token that is limited to services, the end of a silence is about that silence's service.
[[nodiscard]] Result<void> addServiceOfSilence(const Call& call, const std::string& id,
                                               Demand& demand);
Answer startOperation(const Call& call, ActionRequest request);
Answer postServiceAction(const Call& call);
Answer postHostAction(const Call& call);
Answer postFailoverAction(const Call& call);
Answer postAlertAction(const Call& call);
Answer postClusterAction(const Call& call);
Answer getActions(const Call& call);
Answer getOperations(const Call& call);
Answer getOperation(const Call& call);
Answer postOperationCancel(const Call& call);

// consul_routes.cc
Answer getConsulAgent(const Call& call);
Answer getConsulLeader(const Call& call);
Answer getConsulDatacenters(const Call& call);
Answer getConsulNodes(const Call& call);
Answer getConsulServices(const Call& call);
Answer getConsulService(const Call& call);
Answer getConsulServiceHealth(const Call& call);
Answer getConsulChecks(const Call& call);

}  // namespace cctl::serve
