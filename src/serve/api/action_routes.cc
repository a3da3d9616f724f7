// The routes that start, show and interrupt operations.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "serve/alerts/alert.h"
#include "serve/api/actions.h"
#include "serve/api/handlers.h"

namespace cctl::serve {
namespace {

constexpr Millis kLongestOperationWait = std::chrono::minutes(5);
constexpr size_t kLongestIdempotencyKey = 200;

Result<Millis> requestedWait(const Call& call) {
  return call.parameters.duration("wait", kLongestOperationWait);
}

Answer operationResponse(const Call& call, const std::string& id, int status) {
  CCTL_TRY(const Millis wait, requestedWait(call));
  std::optional<uint64_t> after;
  if (call.parameters.has("after")) {
    CCTL_TRY(const int number, call.parameters.number("after", 0, 0, 1'000'000'000));
    after = static_cast<uint64_t>(number);
  }
  CCTL_TRY(const Json operation,
           call.api.operations.await(id, after, Deadline::in(wait), call.gone));
  http::Response response = jsonResponse(operation, status);
  if (status == 202) response.headers.emplace_back("Location", "/api/v1/operations/" + id);
  return response;
}

Answer startAction(const Call& call, ActionSubject subject, const std::string& name) {
  ActionRequest request;
  CCTL_TRY(request.command, commandForAction(subject, name, call.captures.back(), call.parameters));
  if (subject == ActionSubject::kHost) request.host = name;
  if (subject == ActionSubject::kService) request.services = {name};
  request.token = call.principal.name;
  request.basis = call.parameters.text("basis");
  request.idempotency_key = http::findHeader(call.request.headers, "idempotency-key")
                                .value_or(call.parameters.text("idempotency_key"));
  return startOperation(call, std::move(request));
}

}  // namespace

Result<void> addServiceOfSilence(const Call& call, const std::string& id, Demand& demand) {
  if (!call.principal.isLimitedToServices() || call.principal.role == ops::TokenRole::kDeploy)
    return {};
  CCTL_TRY(const auto silences, readSilences(call.api.cluster.registers(), call.api.clock.wall()));
  const auto found = std::ranges::find(silences, id, &Silence::id);
  // A team does not see other owners' silences, and a refusal would name the service.
  if (found == silences.end() ||
      (!call.principal.limits.team.empty() &&
       !mayReadService(call.principal, found->service, *call.api.cluster.model().inventory())))
    return fail(Code::kNotFound, "there is no silence {}; it may have ended already", id);
  if (!found->service.empty()) demand.services = {found->service};
  return {};
}

Answer startOperation(const Call& call, ActionRequest request) {
  CCTL_CHECK(requestedWait(call));
  if (request.idempotency_key.size() > kLongestIdempotencyKey)
    return fail(Code::kUsage, "the idempotency key is longer than {} bytes",
                kLongestIdempotencyKey);
  if (request.services.empty()) request.services = call.demand.services;
  request.on_refusal = [&audit = call.api.audit, token = request.token,
                        text = request.command.text()](const std::string& why) {
    audit.noteRefusal(token, text, why);
  };
  request.command.services = call.demand.services;
  request.command.reader = std::make_shared<Principal>(call.principal);
  request.command.authorize = [&api = call.api, secret = call.secret,
                               demand = call.demand](const Inventory& inventory) -> Result<void> {
    const std::optional<Principal> principal = api.authenticator.find(secret);
    const auto refusal = principal ? refusalOfDemand(*principal, demand, inventory)
                                   : "the token is revoked or expired";
    return refusal ? fail(Code::kRefused, "nothing was changed: {}", *refusal) : Result<void>();
  };
  CCTL_TRY(const auto id, call.api.operations.start(std::move(request)));
  if (!id)
    return errorResponse(
        429, fmt::format("{} operations are already running", Operations::kMostRunning));
  return operationResponse(call, *id, 202);
}

Answer postServiceAction(const Call& call) {
  const ServiceName service(call.captures[0]);
  const auto inventory = call.api.cluster.model().inventory();
  CCTL_TRY(const ServiceName first,
           call.knownService(inventory->processesOf(service).front().str()));
  const Manifest* manifest = inventory->findService(first);
  const bool has_versions = manifest == nullptr || manifest->has_release;
  if (call.captures[1] == "deploy" && has_versions && !call.parameters.has("version"))
    return fail(Code::kUsage,
                "deploy needs the parameter version; see /api/v1/services/{}/releases", service);
  return startAction(call, ActionSubject::kService, service.str());
}

Answer postHostAction(const Call& call) {
  CCTL_TRY(const HostName host, call.knownHost(call.captures[0]));
  return startAction(call, ActionSubject::kHost, host.str());
}

Answer postFailoverAction(const Call& call) {
  return startAction(call, ActionSubject::kFailover, "");
}

Answer postAlertAction(const Call& call) { return startAction(call, ActionSubject::kAlerts, ""); }

Answer postClusterAction(const Call& call) {
  return startAction(call, ActionSubject::kCluster, "");
}

Answer getActions(const Call& call) {
  return jsonResponse(
      {{"format", 1},
       {"actions", actionsJson(call.principal, *call.api.cluster.model().inventory())}});
}

Answer getOperations(const Call& call) {
  Page page(call.filter);
  for (const auto& operation : call.api.operations.newestFirst())
    if (call.filter.covers(operation->request().service(), "") && page.wantsNext())
      page.add(operation->summaryJson());
  return page.response("operations");
}

Answer getOperation(const Call& call) { return operationResponse(call, call.captures[0], 200); }

Answer postOperationCancel(const Call& call) {
  CCTL_CHECK(requestedWait(call));
  CCTL_CHECK(call.api.operations.cancel(call.captures[0], call.principal.name));
  return operationResponse(call, call.captures[0], 202);
}

}  // namespace cctl::serve
