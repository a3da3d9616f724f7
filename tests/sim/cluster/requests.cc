#include "sim/cluster/requests.h"

#include "ops/serving/serving.h"

namespace cctl::opsim {
namespace {

constexpr char kVersionVariable[] = "CLUSTERCTL_VERSION";

bool asksForValues(const CommandLine& line) {
  return line.word(0) == "deploy" || line.word(0) == "apply" || line.word(0) == "rollback";
}

// A rollback takes the version and the settings from an earlier spec, and keeps the secrets.
Allowed valuesOf(const CommandLine& line, const Checkout& checkout) {
  if (line.has("--pipeline")) return {{kVersionVariable, {line.word(2)}}};
  Allowed values{{"COLOR", {fmt::format("color{}", checkout.variable)}}};
  if (line.word(0) == "rollback") return values;
  // Their shells have the first value, which stays replaced.
  if (!line.has("--stale-secrets") && !line.has("--colleague"))
    values["TOKEN"] = {fmt::format("secret{}", checkout.secret)};
  values["SETTING"] = {fmt::format("value{}", checkout.setting)};
  if (line.word(0) == "deploy") values[kVersionVariable] = {line.word(2)};
  return values;
}

void allowToo(const Allowed& more, Allowed& values) {
  for (const auto& [variable, all] : more)
    if (values.contains(variable)) values[variable].insert(all.begin(), all.end());
}

bool hasValues(const protocol::GenerationSpec& spec, const Allowed& values) {
  return std::ranges::all_of(values, [&](const auto& one) {
    return !spec.env.contains(one.first) || one.second.contains(spec.env.at(one.first));
  });
}

std::vector<std::string> servicesNamedBy(const CommandLine& line, const Inventory& inventory) {
  const std::string name = line.word(1).substr(0, line.word(1).find('/'));
  std::vector<std::string> services;
  for (const auto& [service, manifest] : inventory.services)
    if (name.empty() ? line.word(0) == "apply"
                     : service.str() == name || inventory.applicationOf(service).str() == name)
      services.push_back(service.str());
  return services;
}

// The count of `scale` lasts until the manifest's has another value.
int countAskedFor(const OpenRequest& request) {
  const std::optional<ops::Scale>& scale = request.desired_before.at("web").scale;
  const int written = webInstancesOf(request.checkout);
  return scale && scale->base == written ? scale->count : written;
}

bool isWebServed(const World& world) {
  return std::ranges::any_of(world.endpoints("web"), [&](const Endpoint& one) {
    return one.state == EndpointState::kReady && world.hosts.at(one.host.str()).reachable() &&
           world.answering(one) != nullptr;
  });
}

}  // namespace

Requests::Requests(Cluster& cluster) : cluster_(cluster) {
  for (const std::string& service : cluster.world.keysBelow("desired/"))
    asked_[service].values = valuesOf(
        CommandLine(fmt::format("deploy {} {}", service, cluster.world.desired(service).version)),
        {});
}

Requests::Handle Requests::begin(const CommandLine& line, const Checkout& checkout) {
  const World& world = cluster_.world;
  const auto request = open_.insert(open_.end(), {line, checkout});
  for (OpenRequest& one : open_) one.overlaps |= open_.size() > 1;
  request->web_served = isWebServed(world);
  for (const auto& [name, host] : world.hosts) {
    request->next_pids[name] = host.next_pid;
    if (!host.reachable() && !world.read("down/" + name).value.isNull()) request->down.insert(name);
  }
  for (const std::string& service : servicesNamedBy(line, *cluster_.inventoryWith(checkout))) {
    Asked& asked = asked_[service];
    request->asked_before[service] = asked;
    const ops::Desired& desired = request->desired_before[service] = world.desired(service);
    if (line.word(0) == "retire" || desired.spec_digest.empty()) asked = {};
    if (!asksForValues(line)) continue;
    allowToo(valuesOf(line, checkout), asked.values);
    if (line.word(0) == "apply" && ops::openKindOf(desired) == ops::OpenKind::kCanary) continue;
    for (const auto& [index, values] : std::exchange(asked.canaries, {}))
      allowToo(values, asked.values);
    if (line.word(0) == "rollback")
      for (const char* variable : {kVersionVariable, "SETTING"}) asked.values.erase(variable);
    if (line.has("--stale-secrets")) asked.values.erase("TOKEN");  // see DecisionChecks
    if (line.has("--pipeline"))  // SendingChecks knows what the masters have
      for (const char* variable : {"COLOR", "SETTING"}) asked.values.erase(variable);
  }
  return request;
}

void Requests::onFault() {
  for (OpenRequest& one : open_) one.is_disturbed = true;
}

// A crash in the last moment before the commit cannot be noticed.
void Requests::onCommit(OpenRequest& request) const {
  if (request.crashed || request.line.word(0) != "deploy") return;
  request.crashed = "";
  for (const auto& [name, host] : cluster_.world.hosts)
    for (const auto& [ref, instance] : host.instances)
      if (const FakeGeneration* now = host.currentGeneration(ref);
          now != nullptr && request.asked_before.contains(ref.service) && !now->spec->schedule &&
          now->spec->version != request.desired_before.at(ref.service).version &&
          now->restarts == 1 && now->last_exit->pid >= request.next_pids.at(name) &&
          now->last_exit->at + Millis(100) < cluster_.world.wall())
        request.crashed = fmt::format("{}/{}", ref.service, ref.index);
}

void Requests::end(Handle request, const Outcome& outcome) {
  if (!request->overlaps && !cluster_.registry_was_restored) {
    for (const auto& [service, before] : request->asked_before) {
      if (asksForValues(request->line)) settle(*request, outcome, service);
      if (outcome.done()) checkDone(*request, service);
    }
    if (!outcome.error && !request->is_disturbed && asksForValues(request->line) &&
        request->asked_before.contains("web"))
      checkScaling(*request);
  }
  open_.erase(request);
}

void Requests::settle(const OpenRequest& request, const Outcome& outcome,
                      const std::string& service) {
  const CommandLine& line = request.line;
  const bool is_deploy = line.word(0) == "deploy";
  const Allowed values = valuesOf(line, request.checkout);
  const ops::Desired desired = cluster_.world.desired(service);
  Asked& asked = asked_[service];
  if (is_deploy && outcome.verdict == Verdict::kRolledBack) {
    asked = request.asked_before.at(service);
  } else if (line.has("--canary-only")) {
    if (!outcome.done() || ops::openKindOf(desired) != ops::OpenKind::kCanary ||
        !request.desired_before.at(service).rolling_to.empty())
      return;
    asked = request.asked_before.at(service);
    for (const auto& [index, host] : desired.placement)
      if (const FakeGeneration* now =
              cluster_.world.hosts.at(host).currentGeneration({service, index});
          now != nullptr && now->up && hasValues(*now->spec, values))
        asked.canaries[index] = values;
  } else if (is_deploy
                 ? !outcome.error
                 : outcome.done() && line.word(0) == "apply" && !desired.spec_digest.empty()) {
    for (const auto& [variable, value] : values) asked.values[variable] = value;
  }
}

void Requests::checkDone(const OpenRequest& request, const std::string& service) {
  const CommandLine& line = request.line;
  const ops::Desired desired = cluster_.world.desired(service);
  const auto expect = [&](bool holds, const std::string& text) {
    if (!holds)
      cluster_.reportOnce("exit-0", fmt::format("{}: {}", fmt::join(line.words, " "), text));
  };
  expect(request.crashed.value_or("").empty(), request.crashed.value_or("") + " had crashed");
  if (line.has("--canary-only") || line.has("--without-quorum")) return;
  if (line.word(0) == "deploy") {
    expect(desired.version == line.word(2) && desired.rolling_to.empty(),
           service + " is not recorded");
    expect(service != "shop-site" || cluster_.hasRunHook(line.word(2)), "its hook has not run");
  }
  if (line.word(0) == "apply" && service.starts_with("shop-") && line.word(1).empty())
    expect(!desired.version.empty(), service + " was not started");
  if (desired.spec_digest.empty()) return;
  if (service == "web" && !line.has("--pipeline") &&
      (line.word(0) == "deploy" || line.word(0) == "apply"))
    expect(std::ssize(desired.placement) == countAskedFor(request), "web has another count");
  if (line.word(0) == "scale")
    return expect(line.has("--reset") ? !desired.scale
                                      : std::to_string(desired.placement.size()) == line.word(2),
                  service + " has another count");
  if (line.word(0) == "drain" || line.word(0) == "undrain")
    return expect(
        ops::isDrained(cluster_.world.endpoints(service),
                       parseInstanceId(line.word(1)).value().index) == (line.word(0) == "drain") ||
            request.is_disturbed,
        "it is not so");
  for (const auto& [index, host] : desired.placement)
    if (!line.word(1).contains('/') || line.word(1) == fmt::format("{}/{}", service, index))
      if (!request.checkout.lacks_host5 || host != "host5")
        checkInstance(request, {service, index}, desired);
}

void Requests::checkInstance(const OpenRequest& request, const protocol::InstanceRef& ref,
                             const ops::Desired& desired) {
  const std::string name = request.line.word(0);
  const std::string& host = desired.placement.at(ref.index);
  const FakeGeneration* now = cluster_.world.hosts.at(host).currentGeneration(ref);
  const auto expect = [&](bool holds, const std::string& text) {
    if (!holds)
      cluster_.reportOnce("exit-0", fmt::format("{}: {}/{} {}", fmt::join(request.line.words, " "),
                                                ref.service, ref.index, text));
  };
  if (request.is_disturbed || name == "reload" || name == "retire" ||
      (name == "rollback" && cluster_.wasLogged(ref.service + ": has never run with")))
    return;
  if (name == "stop") return expect(now == nullptr || now->pid == 0, "runs");
  if (name == "migrate") return expect(host == request.line.word(2), "is on " + host);
  if (name == "restore" && ref.service == "pg") return;  // that of a replica set starts nothing
  if (name == "restore") return expect(now != nullptr && now->ready(), "is not ready");
  // Only its shim knows of a stop without a quorum.
  if (desired.held.contains(ref.index) ||
      (now != nullptr && cluster_.world.hosts.at(host).instances.at(ref).held))
    return expect(name != "start", "is stopped");
  // A dependent instance may be restarting for the leader.
  expect(now != nullptr && (now->ready() || (now->up && ref.service == "front")), "is not ready");
  const bool was_stopped = request.desired_before.at(ref.service).held.contains(ref.index);
  if (now == nullptr || name == "restart" || (name == "start" && !was_stopped)) return;
  const std::string unasked = findUnasked(*now->spec);
  expect(unasked.empty(), "has another " + unasked);
}

void Requests::checkScaling(const OpenRequest& request) {
  const World& world = cluster_.world;
  const ops::Desired desired = world.desired("web");
  const bool has_open_host = std::ranges::any_of(
      std::vector<std::string>{"host3", "host4", "host5"}, [&](const std::string& name) {
        const FakeHost& host = world.hosts.at(name);
        return host.reachable() && host.shim_runs && world.read("host/" + name).value.isNull();
      });
  size_t on_down_hosts = 0;
  for (const auto& [index, host] : desired.placement) {
    if (!request.down.contains(host) || request.checkout.lacks_host5) continue;
    ++on_down_hosts;
    if (has_open_host && !request.desired_before.at("web").placement.contains(index))
      cluster_.reportOnce("scaling",
                          fmt::format("web/{} was placed on {}, which is down", index, host));
  }
  if (request.web_served && on_down_hosts == desired.placement.size() &&
      on_down_hosts < request.desired_before.at("web").placement.size())
    cluster_.reportOnce("scaling", "web has kept only instances on hosts that are down");
}

bool Requests::isExcused(const std::string& service, const std::string& variable) const {
  return cluster_.registry_was_restored ||
         (variable == "COLOR" &&
          cluster_.wasLogged(service + ": no reachable host keeps its variables"));
}

std::string Requests::findUnasked(const protocol::GenerationSpec& spec) const {
  if (const auto spot = spec.env.find("SPOT"); spot != spec.env.end()) {  // from `vars_for`
    const bool is_on_host4 = spec.env.at("CLUSTERCTL_HOST") == "host4";
    if (spot->second != (spec.index == 1 ? "second" : is_on_host4 ? "host4" : "any")) return "SPOT";
  }
  const auto asked = asked_.find(spec.service);
  if (asked == asked_.end()) return "";
  const auto canary = asked->second.canaries.find(spec.index);
  for (const auto& one :
       canary == asked->second.canaries.end() ? asked->second.values : canary->second)
    if (!hasValues(spec, {one}) && !isExcused(spec.service, one.first)) return one.first;
  return "";
}

std::string Requests::findUnequal(const protocol::GenerationSpec& a,
                                  const protocol::GenerationSpec& b) const {
  for (const char* variable : {kVersionVariable, "TOKEN", "COLOR", "SETTING"})
    if (a.env.contains(variable) && a.env.at(variable) != b.env.at(variable) &&
        !isExcused(a.service, variable))
      return variable;
  return "";
}

}  // namespace cctl::opsim
