#include "shim/ingress/proxy_keeper.h"

#include <algorithm>
#include <csignal>

#include "base/file.h"
#include "model/config/master_service.h"
#include "model/core/host_paths.h"
#include "model/core/route.h"
#include "shim/ingress/old_haproxy.h"

namespace cctl::shim {
namespace {

constexpr Millis kProxyRoundEvery{5'000};
constexpr Millis kProxyRoundInDoubt{2'000};  // while requests could go to one that hangs
constexpr Millis kProxyRetryEvery{100};
constexpr Millis kProxyPatience{20'000};
// HAProxy ignores the signal while it is starting.
constexpr Millis kProxyReloadEvery{5'000};

std::string rejectionBy(const CommandResult& check) {
  for (const std::string& line : check.exit.last_lines)
    if (line.starts_with("[ALERT]")) return line.substr(line.find(':') + 1);
  return " " + check.describe();
}

// On a host without a master, any user could listen on that address.
ServerPool poolOfOwnMaster(const Host& host, const std::string& address) {
  for (const InstanceRecord& one : host.state.data().instances)
    if (one.ref.service == kMasterService) return {.targets = {address}};
  return {.is_stopped = true};
}

}  // namespace

ProxyKeeper::ProxyKeeper(Host& host, const Names& names, ReachWatch& reach, Primaries& primaries,
                         Records& records, protocol::IngressTable table,
                         protocol::IngressListener listener, std::function<int()> main_pid)
    : host_(host),
      names_(names),
      reach_(reach),
      primaries_(primaries),
      records_(records),
      main_pid_(std::move(main_pid)),
      workers_(host.root) {
  setTable(std::move(table), std::move(listener));
  beginRound();
  noteChange();  // a new shim has not adopted the process yet
}

ProxyKeeper::~ProxyKeeper() {
  await_this_round_.append_range(await_next_round_);
  for (const auto& done : await_this_round_) done();
}

void ProxyKeeper::setTable(protocol::IngressTable table, protocol::IngressListener listener) {
  table_ = std::move(table);
  listener_ = std::move(listener);
  certificates_ = loadProxyCertificates(host_.root, table_, listener_);
  texts_ = loadProxyTexts(host_.root, table_);
  noteChange();
}

void ProxyKeeper::onEndpoints(const std::string& service) {
  if (service == kIngressService || service == kMasterService || routesTo(service)) noteChange();
}

std::map<std::string, std::string> ProxyKeeper::flaws() const {
  return flawsOfProxy(version_, table_, listener_);
}

protocol::TrafficReply ProxyKeeper::traffic(const protocol::TrafficRequest& request) const {
  protocol::TrafficReply reply = traffic_.report(table_, request, host_.loop.clock().wall());
  watch_.addTo(reply, table_, host_.loop.now());
  if (request.servers) reply.open = open_.total();
  reply.is_frozen = freeze_.isFrozen();
  return reply;
}

void ProxyKeeper::renew(const std::vector<std::string>& addresses) {
  traffic_.renew(addresses);
  watch_.renew(addresses);
}

void ProxyKeeper::whenCounted(std::function<void()> done) {
  await_next_round_.push_back(std::move(done));
  if (timer_.pending()) timer_ = host_.loop.after(Millis(0), [this] { beginRound(); });
}

void ProxyKeeper::recordTraffic(const ObservedProxy& observed) {
  const WallTime now = host_.loop.clock().wall();
  TrafficHistory::Growth growth =
      traffic_.record(observed.worker, observed.counters, now, observed.server_counters);
  if (growth.seconds == 0) return;
  for (const protocol::IngressRoute& route : table_.routes) {
    const std::string key = proxyRouteKey(route), address = route.host + route.path;
    if (std::ranges::count(table_.stopped, route.service) > 0) traffic_.forgetAnswers(key);
    const protocol::Traffic& amount = growth.amounts[key];
    if (amount.requests > 0)
      records_.addUse(route.service, protocol::kRouteUse, address,
                      static_cast<uint64_t>(amount.requests));
    protocol::Traffic rate;
    rate.add(amount, 1 / growth.seconds);
    records_.series().add({protocol::kRouteSeries, route.service, address}, now,
                          protocol::seriesValues(rate), growth.seconds);
  }
}

bool ProxyKeeper::routesTo(const std::string& service) const {
  return std::ranges::count(table_.routes, service, &protocol::IngressRoute::service) > 0;
}

void ProxyKeeper::addStaleness(const std::string& service, protocol::StaleViewsReply& reply) const {
  if (!routesTo(service)) return;
  reply.busy |= isBusy();
  if (const auto found = port_problems_.find(service); found != port_problems_.end())
    reply.stale.push_back("ingress: " + found->second);
  if (server_problem_.empty()) return;
  reply.stale.push_back("ingress: " + server_problem_);
  reply.broken.push_back(reply.stale.back());
}

void ProxyKeeper::noteChange() {
  has_changed_ = true;
  if (!busy_until_) busy_until_ = host_.loop.now() + kProxyPatience;
  if (timer_.pending()) timer_ = host_.loop.after(Millis(0), [this] { beginRound(); });
}

// The process follows the endpoints even if the files cannot, as on a full disk.
void ProxyKeeper::beginRound() {
  timer_.reset();
  has_changed_ = false;
  await_this_round_.append_range(std::exchange(await_next_round_, {}));
  const ProxyUpdate::Goal goal{selectServers(), certificates_, ""};
  if (const Result<void> written = writeFiles(goal); !written)
    updateProcess(goal, written.error().message);
}

ProxyServers ProxyKeeper::selectServers() {
  ProxyServers servers;
  port_problems_.clear();
  std::vector<ReachWatch::Trials> trials;
  const auto followed = std::exchange(replica_sets_, {});  // they must not end in between
  for (const protocol::IngressRoute& route : table_.routes) {
    const auto [pool, is_new] = servers.try_emplace(proxyPoolName(route));
    pool->second.is_stopped = std::ranges::count(table_.stopped, route.service) > 0;
    if (!route.options.master.empty()) {
      pool->second = poolOfOwnMaster(host_, route.options.master);
      continue;
    }
    const std::string* shown = names_.shown(route.service);
    if (!is_new || shown == nullptr) continue;
    const auto replica_set = primaries_.follow(route.service);
    if (replica_set) {
      replica_sets_.push_back(replica_set);
      pool->second.ends_others = replica_set->choice().is_confirmed;
      trials.push_back(
          reach_.watch(kIngressService, replica_set->probed(), ReachWatch::When::kOnSuspicion));
    }
    RouteTargets found =
        targetsOfRoute(route, replica_set ? replica_set->chosen() : parseShownEndpoints(*shown));
    pool->second.targets = std::move(found.targets);
    if (!found.problem.empty()) port_problems_[route.service] = found.problem;
    trials.push_back(reach_.watch(kIngressService, found.ready, ReachWatch::When::kRegularly));
  }
  trials_ = std::move(trials);
  watch_.steer(servers, host_.loop.now());
  return servers;
}

// Continues the round unless it fails.
Result<void> ProxyKeeper::writeFiles(ProxyUpdate::Goal goal) {
  CCTL_CHECK(writeProxyCertificates(host_.root, goal.certificates));
  CCTL_TRY(const ProxyAccount workers, proxyWorkerAccount());
  const ProxyConfig config =
      proxyConfig(table_, goal.servers, workers, texts_, workers_.nextNode(), listener_);
  CCTL_TRY(const bool is_written, refreshProxyConfig(host_.root, config));
  if (!is_written) return checkConfig(config, std::move(goal));
  goal.stamp = config.stamp;
  updateProcess(std::move(goal), "");
  return {};
}

Result<void> ProxyKeeper::checkConfig(const ProxyConfig& config, ProxyUpdate::Goal goal) {
  const std::string dir = paths::ingressDir(host_.root);
  const std::string candidate = paths::join(dir, paths::kIngressCandidate);
  CCTL_CHECK(replaceFile(candidate, withoutPassedSockets(config.text), 0600, Sync::kNo));
  const auto on_checked = [=, this](const CommandResult& ended) {
    if (!ended.succeeded())
      return updateProcess(goal, "HAProxy rejects the new routes:" + rejectionBy(ended));
    const auto written = replaceFile(paths::join(dir, paths::kIngressConfig), config.text, 0600);
    if (!written) return updateProcess(goal, written.error().message);
    next_reload_ = {};
    beginRound();
  };
  check_ = startTool(host_.loop, {kIngressProgram, "-c", "-C", dir, "-f", candidate}, "",
                     kProxyPatience, on_checked);
  return {};
}

void ProxyKeeper::updateProcess(ProxyUpdate::Goal goal, const std::string& file_problem) {
  if (main_pid_() == 0) return endRound({}, file_problem);
  update_ = std::make_unique<ProxyUpdate>(
      host_.loop, paths::join(paths::ingressDir(host_.root), paths::kIngressSocket),
      std::move(goal), loaded_,
      [=, this](const ProxyUpdate::Outcome& outcome) { endRound(outcome, file_problem); });
}

void ProxyKeeper::endRound(const ProxyUpdate::Outcome& outcome, const std::string& file_problem) {
  const SteadyTime now = host_.loop.now();
  if (const int pid = main_pid_(); outcome.needs_reload && pid > 0 && now >= next_reload_) {
    ::kill(pid, SIGUSR2);
    next_reload_ = now + kProxyReloadEvery;
  }
  const bool has_answered = !outcome.observed.worker.empty();
  restartIfFrozen(has_answered);
  if (has_answered) version_ = outcome.observed.version;
  open_.record(outcome.observed);
  if (has_answered) recordTraffic(outcome.observed);
  if (has_answered && !outcome.needs_reload) renewal_.reloadIfReplaced();
  const bool must_steer = has_answered && watch_.record(outcome.observed, now);
  for (const auto& done : std::exchange(await_this_round_, {})) done();
  const bool is_due = workers_.observe(outcome.observed.node) || has_changed_ || must_steer ||
                      !await_next_round_.empty();
  server_problem_ = outcome.server_problem;
  std::string problem =
      outcome.needs_reload
          ? fmt::format("HAProxy has not loaded the new routes; see 'clusterctl logs {}'",
                        kIngressService)
          : server_problem_;
  if (!problem.empty() && !busy_until_ && problem != problem_) busy_until_ = now + kProxyPatience;
  const bool retries = !problem.empty() && problem != problem_ && now < *busy_until_;
  timer_ = host_.loop.after(is_due                  ? Millis(0)
                            : retries               ? kProxyRetryEvery
                            : watch_.isInDoubt(now) ? kProxyRoundInDoubt
                                                    : kProxyRoundEvery,
                            [this] { beginRound(); });
  if (retries) return;
  busy_until_ = has_changed_ ? std::optional(now + kProxyPatience) : std::nullopt;
  if (problem.empty()) problem = file_problem.empty() ? outcome.certificate_problem : file_problem;
  if (problem == std::exchange(problem_, problem)) return;
  journal(problem.empty() ? "up to date again" : problem);
}

void ProxyKeeper::restartIfFrozen(bool has_answered) {
  const int pid = has_answered ? 0 : main_pid_();
  freeze_.record(pid > 0 ? std::optional(readWorkerActivity(pid)) : std::nullopt, host_.loop.now());
  if (!freeze_.needsRestart()) return;
  journal("HAProxy is frozen, and is restarted");
  killProxy(pid);
}

void ProxyKeeper::journal(const std::string& text) {
  protocol::Event event;
  event.kind = protocol::EventKind::kView;
  event.text = "ingress: " + text;
  host_.journal.append(std::move(event));
}

}  // namespace cctl::shim
