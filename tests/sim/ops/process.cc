#include "sim/ops/process.h"

#include <unistd.h>

#include <climits>
#include <nlohmann/json.hpp>

#include "sim/ops/election.h"
#include "sim/ops/fake_connection.h"
#include "sim/ops/invariants.h"
#include "sim/ops/neighbors.h"
#include "sim/ops/sim_runtime.h"

namespace cctl::opsim {
namespace {

using ops::HostConnection;
using ops::Need;

constexpr Millis kEffectTime{1};
constexpr Millis kStartPoll{20};
constexpr Millis kConnectTimeout{5'000};
constexpr Millis kQuorumTimeout{3'000};
// What a register access adds to its key and value, and to how many members it goes.
constexpr size_t kAcceptorOverhead = 150;
constexpr size_t kMembers = 3;

std::string serviceOf(const Json& request) {
  for (const char* key : {"instance", "spec"})
    if (request.contains(key)) return request[key].value("service", "");
  return request.value("service", "");
}

std::string subjectOf(const Json& request) {
  std::string subject = serviceOf(request);
  for (const char* key : {"instance", "spec"})
    if (request.contains(key)) subject += fmt::format("/{}", request[key].value("index", 0));
  if (const int number = request.value("generation", 0); number != 0)
    subject += fmt::format(" generation {}", number);
  if (request.value("op", "") == protocol::opOf<protocol::NamesPushRequest>())
    for (const Json& one : request["services"])
      subject += fmt::format("{}@{} ", one.value("service", ""), one.value("revision", 0));
  return subject;
}

class SimProcess final : public OpenProcess, public ops::EventSink {
 public:
  SimProcess(World& world, ProcessSetup setup)
      : world_(world),
        unfenced_(setup.unfenced),
        options_(setup.options),
        inventory_(&setup.inventory),
        events_(setup.events ? *setup.events : *this),
        runtime_(world, setup.options.seed),
        identity_(std::move(setup.identity)),
        outer_cancel_(setup.cancel) {
    runtime_.wait_until = std::move(setup.wait_until);
    runtime_.interleave = options_.interleave;
    runtime_.safety_rules = options_.rules;
  }

  const Outcome& outcome() const override { return outcome_; }

  Outcome execute(const Command& command) {
    ops::FencedRegisters registers(*this);
    ops::Operation operation{*this, registers, *this, &cancel_, identity_, command.text};
    operation.on_step = [this](std::string_view step) {
      if (options_.before_step && !runtime_.dead) options_.before_step(*this, step);
    };
    static_cast<Report&>(outcome_) = command.run(operation);
    if (runtime_.dead) outcome_.verdict = Verdict::kFailed;
    return std::move(outcome_);
  }

  // ---- faults ----

  World& world() override { return world_; }

  void kill(bool noticed) override {
    log("killed");
    runtime_.dead = true;
    for (const std::string& name : world_.keysBelow("lock/")) {
      if (!noticed || !holds(name)) continue;
      JsonText& value = world_.registers.at("lock/" + name).value;
      ops::LockValue lock = ops::decodeLock(value).value();
      lock.holder.identity.pid = INT_MAX;  // no such process
      value = ops::encodeLock(lock);
    }
  }

  void interrupt() override {
    log("interrupted");
    cancel_.cancel();
  }

  void loseReply() override { loses_reply_ = true; }

  Outcome pauseFor(const Command& successor) override {
    world_.now += ops::kLeaseDuration + Millis(1'000);
    return yieldTo(successor);
  }

  Outcome yieldTo(const Command& successor) override {
    log("paused; meanwhile: " + successor.text);
    for (const std::string& name : world_.keysBelow("lock/"))
      if (holds(name)) superseded_.insert(name);
    Outcome other = run(world_, successor, {options_.seed, {}, {}, options_.tamper});
    for (const std::string& line : other.trace) log("    " + line);
    report(other.violations);
    std::erase_if(superseded_, [this](const std::string& name) { return holds(name); });
    log("resumed");
    return other;
  }

  FakeHost& afflict(int host) override {
    log(fmt::format("fault on host{}", host));
    afflicted_.insert(world_.host(host).name);
    has_new_fault_ = true;
    return world_.host(host);
  }

  // ---- hosts ----

  void begin(const std::vector<HostName>& hosts, Need need) override {
    for (const HostName& host : hosts) {
      const auto [slot, fresh] = slots_.try_emplace(host);
      const bool retry = slot->second.need < need && !slot->second.result;
      if (fresh) slot->second.need = on_demand_.value_or(need);
      slot->second.need = std::max(slot->second.need, need);
      if (fresh || retry) slot->second.result = connect(host, slot->second.need);
    }
  }

  bool beginOnDemand(Need need) override {
    return !std::exchange(on_demand_, std::max(need, on_demand_.value_or(need)));
  }

  std::vector<HostName> inUse() const override {
    std::vector<HostName> hosts = inventory_->host_order;
    std::erase_if(hosts, [&](const HostName& one) { return on_demand_ && !slots_.contains(one); });
    return hosts;
  }

  std::map<HostName, Result<HostConnection*>> awaitAll(
      const std::vector<HostName>& hosts) override {
    std::map<HostName, Result<HostConnection*>> results;
    for (const HostName& host : hosts) {
      if (on_demand_ && inventory_->findHost(host) != nullptr) begin({host}, Need::kSession);
      const auto slot = slots_.find(host);
      if (slot == slots_.end()) {
        results.emplace(host, fail(Code::kError, "{}: never asked for", host));
        continue;
      }
      Result<HostConnection*>& result = slot->second.result;
      if (result && (*result)->shim->failure() && !(*result)->linkFailure())
        if (const auto again = connect(host, slot->second.need)) result = again;
      results.emplace(host, result);
    }
    return results;
  }

  void whenReady(const HostName& host, OnReady on_ready) override { on_ready(await(host)); }
  void tellLate() override {}

  Result<std::unique_ptr<HostConnection>> connectAgain(const HostName& name, const CancelToken*,
                                                       Need need) override {
    FakeHost& host = world_.hosts.at(name.str());
    if (runtime_.dead) return fail(Code::kCancelled, "killed");
    if (!host.reachable()) {
      runtime_.advance(kConnectTimeout);
      return fail(Code::kUnreachable, "{}: no answer", name);
    }
    if (need >= Need::kStarted && host.shim_can_start) host.shim_runs = true;
    if (!host.shim_runs) return fail(Code::kNotFound, "{}: the shim does not run", name);
    return std::make_unique<FakeConnection>(
        host, *inventory_,
        [this](FakeConnection& to, const std::string& request, const CancelToken* token) {
          return deliver(to, request, token);
        });
  }

  bool noteLost(const std::vector<HostConnection*>& hosts) override {
    bool any = false;
    for (const HostConnection* host : hosts)
      if (const auto failure = host->linkFailure()) {
        slots_.at(host->name).result = fail(*failure);
        any = true;
      }
    return any;
  }

  bool isWatched() const override {
    return std::any_of(connections_.begin(), connections_.end(),
                       [](const auto& one) { return one->hello.watched; });
  }

  void abandonIfSilent(const HostName& host, const Error& why) override {
    const auto slot = slots_.find(host);
    if (slot == slots_.end() || slot->second.result.value_or(nullptr) == nullptr ||
        world_.hosts.at(host.str()).reachable())
      return;
    std::exchange(slot->second.result, fail(why)).value()->shim->close(why.message);
  }

  void abandonHung(Millis patience) override {
    for (const auto& [host, since] : std::map(silent_since_))
      if (world_.now - since >= patience)
        abandonIfSilent(host, {Code::kUnreachable, host.str() + ": no answer to a ping"});
  }

  bool isNews(const HostName& host) override { return reported_.insert(host).second; }
  const Inventory& inventory() const override { return *inventory_; }
  void renewInventory() override {
    if (const Inventory* newest = options_.newest_inventory()) inventory_ = newest;
  }
  const CancelToken* cancel() const override { return outer_cancel_ ? outer_cancel_ : &cancel_; }
  ops::EventSink& events() override { return events_; }
  // With one fork, code that fans out without the runtime starts no threads, which must not wait.
  size_t forks() const override { return runtime_.wait_until ? options_.forks : 64; }
  ops::Runtime& runtime() const override { return runtime_; }

  // ---- registers ----

  Result<protocol::RegisterValue> read(const std::string& key) override {
    CCTL_CHECK(access({"", "read", key, false}, 0));
    return world_.read(key);
  }

  Result<protocol::RegisterWriteReply> write(const std::string& key, uint64_t expected,
                                             JsonText value) override {
    CCTL_CHECK(access({"", "write", key, true}, value.text.size()));
    const bool swapped = world_.write(key, expected, std::move(value));
    if (swapped) {
      ++outcome_.writes;
      noteWrite(key, world_.registers.at(key));
    }
    if (!runtime_.in_background && std::exchange(loses_reply_, false)) {
      log("the reply is lost");
      return fail(Code::kUnknownOutcome, "{}: no answer from the registry", key);
    }
    return protocol::RegisterWriteReply{swapped, world_.read(key)};
  }

  Result<std::vector<std::string>> list(const std::string& prefix) override {
    CCTL_CHECK(access({"", "list", prefix, false}, 0));
    std::vector<std::string> keys;
    for (const std::string& name : world_.keysBelow(prefix)) keys.push_back(prefix + name);
    return keys;
  }

  // Keys that only a listing reveals take a second round trip.
  Result<registry::RegisterValues> readAll(const registry::ReadSet& wanted) override {
    const bool was_in_batch = std::exchange(in_batch_, true);
    auto values = Registers::readAll(wanted);
    in_batch_ = was_in_batch;
    written_.insert(wanted.to_write.begin(), wanted.to_write.end());
    countRoundTrip("batch " + (wanted.keys.empty() ? "" : *wanted.keys.rbegin()));
    if (values && values->size() > wanted.keys.size()) countRoundTrip("listed keys");
    return values;
  }

  size_t concurrency() const override { return 1; }

  void onEvent(const ops::OpEvent& event) override {
    if (runtime_.dead) return;
    std::string text = event.subject.empty() ? event.text : event.subject + ": " + event.text;
    log("# " + text);
    if (event.kind == ops::OpEventKind::kWarning) outcome_.warnings.push_back(std::move(text));
  }

 private:
  struct Slot {
    Need need = Need::kSession;
    Result<HostConnection*> result = nullptr;
  };

  void log(std::string line) { outcome_.trace.push_back(std::move(line)); }

  void report(const Violations& violations) {
    for (const std::string& one : violations) {
      log("VIOLATION: " + one);
      outcome_.violations.push_back(one);
    }
  }

  bool holds(const std::string& service) const {
    const auto lock = world_.registers.find("lock/" + service);
    return lock != world_.registers.end() && !lock->second.value.isNull() &&
           ops::decodeLock(lock->second.value).value().holder.identity.text() == identity_.text();
  }

  Result<HostConnection*> connect(const HostName& host, Need need) {
    if (inventory_->findHost(host) == nullptr)
      return fail(Code::kBadInput, "{}: not a host of this inventory", host);
    CCTL_TRY(auto connection, connectAgain(host, nullptr, need));
    return connections_.emplace_back(std::move(connection)).get();
  }

  void countRoundTrip(const std::string& request) {
    if (runtime_.in_background || in_batch_) return;
    if (runtime_.round_trips++ == outcome_.round_trips.size())
      outcome_.round_trips.push_back(request);
  }

  Result<void> beforeEffect(const Effect& effect) {
    // Each write brings the promise for the next one, so only the first has to ask for it.
    if (effect.op == "write" && written_.insert(effect.subject).second) countRoundTrip("promise");
    if (effect.op == protocol::opOf<protocol::PushRequest>()) countRoundTrip("files");
    countRoundTrip(effect.op + " " + effect.subject);
    if (!runtime_.in_background) has_new_fault_ = false;
    if (options_.before_effect && !runtime_.dead && !runtime_.in_background)
      options_.before_effect(*this, effect);
    if (runtime_.dead) return fail(Code::kCancelled, "killed");
    // A mutex may be held across an access to the registers, which would block all fibers.
    if (!runtime_.interleave || !effect.host.empty()) runtime_.pass(kEffectTime);
    return {};
  }

  Result<void> access(const Effect& effect, size_t value_size) {
    CCTL_CHECK(beforeEffect(effect));
    outcome_.bytes_sent += kMembers * (kAcceptorOverhead + effect.subject.size() + value_size);
    // As the real links do, this restarts members' shims if the command may start them.
    for (const HostName& member : inventory_->registry_hosts)
      if (FakeHost& host = world_.hosts.at(member.str()); !host.shim_runs && host.shim_can_start &&
                                                          slots_.contains(member) &&
                                                          slots_.at(member).need >= Need::kStarted)
        host.shim_runs = true;
    if (world_.hasQuorum(*inventory_)) return {};
    if (!runtime_.in_background) runtime_.pass(kQuorumTimeout);
    return fail(Code::kNoQuorum, "the registry has no quorum");
  }

  void noteWrite(const std::string& key, const Register& stored) {
    if (runtime_.in_background) return;
    const std::string name = key.substr(key.find('/') + 1);
    if (key.starts_with("endpoints/"))
      log(fmt::format("write {}: {}", key, fmt::join(world_.serving(name), ", ")));
    else
      log((stored.value.isNull() ? "delete " : "write ") + key);
  }

  Result<Answer> deliver(FakeConnection& to, const std::string& payload, const CancelToken* token) {
    Json request = Json::parse(payload);
    const bool dropped = options_.tamper && !options_.tamper(request);
    const std::string op = request.value("op", "");
    const bool changes = changesHost(op);
    const Effect effect{to.host.name, op, changes ? subjectOf(request) : "", changes};
    CCTL_CHECK(beforeEffect(effect));
    outcome_.bytes_sent += payload.size();
    runtime_.advance(to.host.latency);
    CCTL_CHECK(checkConnected(to));
    if (dropped) return fakedAnswer(op);
    if (op == protocol::opOf<protocol::LeaderQuestion>())
      return askLeader(to.host, protocol::decode<protocol::LeaderQuestion>(request).value());
    if (auto probed = probeNeighbor(world_, to.host, request)) return *probed;
    electPrimaries(world_);
    if (changes && options_.around_change) options_.around_change(effect, false);
    Answer answer = to.host.handle(request, world_.wall(), world_.programs);
    if (changes && options_.around_change) options_.around_change(effect, true);
    if (changes)
      log(fmt::format("{}: {} {}{}", effect.host, op, effect.subject,
                      answer.accepted ? "" : " (refused)"));
    if (changesInstances(op)) check(effect, request, answer);
    report(checkDataIsCurrent(world_));
    // An interrupted CLI sends the request, but does not wait for the reply.
    if (outer_cancel_ && token && token->cancelled()) answer = Answer{};
    if (answer.awaited) CCTL_CHECK(awaitStart(to, answer, token));
    if (!std::exchange(loses_reply_, false)) return answer;
    log("the reply is lost");
    return fail(Code::kUnreachable, "closed by the other side");
  }

  Answer askLeader(FakeHost& relay, const protocol::LeaderQuestion& question) {
    for (const auto& [master, pass] : relay.watchers) pass(question);
    for (const ops::Timer wait(runtime_, protocol::kLeaderAnswersWithin);
         !relay.watchers.empty() && !wait.passed(); runtime_.advance(kStartPoll / 4))
      if (const auto answer = relay.leader_answers.extract(question.id))
        return {{}, protocol::encodeReply(answer.mapped()), true, {}};
    return {{}, protocol::encodeError({Code::kTimeout, "no leader has answered"}), false, {}};
  }

  Result<void> checkConnected(FakeConnection& to) {
    if (to.sessionEnded()) {
      // The command itself may close the connection meanwhile.
      const ops::Timer wait(runtime_, to.host.silence_noticed_after);
      silent_since_[to.name] = world_.now;
      while (!to.host.reachable() && !wait.passed() && !to.shim->failure())
        runtime_.advance(Millis(1'000));
      silent_since_.erase(to.name);
      to.link_failure = Error{Code::kUnreachable, to.host.name + ": connection lost"};
      return fail(*to.link_failure);
    }
    if (to.shimEnded()) return fail(Code::kUnreachable, "closed by the other side");
    return {};
  }

  // Fills in the reply once the generation has left the state `starting`.
  Result<void> awaitStart(FakeConnection& to, Answer& answer, const CancelToken* token) {
    const auto& [ref, number] = *answer.awaited;
    answer.reply.clear();
    while (!token || !token->cancelled()) {
      runtime_.advance(kStartPoll);
      to.host.supervise(world_.wall(), world_.programs);
      CCTL_CHECK(checkConnected(to));
      if (const auto reply = to.host.startReply(ref, number)) {
        answer.reply = protocol::encodeReply(*reply);
        break;
      }
    }
    return {};
  }

  static Answer fakedAnswer(const std::string& op) {
    const bool stops = op == protocol::opOf<protocol::StopRequest>();
    return {{}, stops ? protocol::encodeReply(protocol::StopReply{}) : "{}", true, {}};
  }

  // The invariants that hold after every change of an instance.
  void check(const Effect& effect, const Json& request, const Answer& answer) {
    if (!answer.accepted) return;
    ++outcome_.writes;
    if (unfenced_) return;
    const std::string service = serviceOf(request);
    const std::string what = fmt::format("{} {} on {}", effect.op, effect.subject, effect.host);
    const bool fenced = request["caller"].value("token", uint64_t{0}) != 0;
    // Only config files may be rewritten without the service's lock.
    const bool may_be_unfenced =
        effect.op == protocol::opOf<protocol::ReconfigureRequest>() && !holds(service);
    if (!fenced && !may_be_unfenced) report({what + " has no fencing token"});
    if (fenced && superseded_.contains(service) && !holds(service))
      report({what + " was accepted after the lock was taken over"});
    report(checkEnded(world_, effect.host, effect.op, answer));
    if (const auto most = options_.most_down.find(service);
        most != options_.most_down.end() && !answer.ended.empty())
      report(checkAvailability(world_, service, most->second, afflicted_));
    const auto least = options_.least_working.find(service);
    if (least == options_.least_working.end() || has_new_fault_) return;
    for (const EndedProcess& ended : answer.ended)
      report(checkOthersWork(world_, effect.host, ended, least->second));
  }

  World& world_;
  bool unfenced_;
  const RunOptions& options_;
  const Inventory* inventory_;
  ops::EventSink& events_;
  mutable SimRuntime runtime_;
  ops::Identity identity_;
  CancelToken cancel_;
  const CancelToken* outer_cancel_;
  std::optional<Need> on_demand_;
  std::map<HostName, Slot> slots_;
  std::vector<std::unique_ptr<HostConnection>> connections_;
  std::set<HostName> reported_;
  std::map<HostName, Millis> silent_since_;  // a request waits for them
  std::set<std::string> afflicted_;
  std::set<std::string> superseded_;  // locks that another process took while this one was paused
  bool has_new_fault_ = false;        // it came with the current effect
  bool loses_reply_ = false;
  bool in_batch_ = false;
  std::set<std::string> written_;
  Outcome outcome_;
};

}  // namespace

bool Outcome::warned(std::string_view text) const {
  return std::any_of(warnings.begin(), warnings.end(),
                     [&](const std::string& one) { return one.contains(text); });
}

std::string Outcome::text() const {
  std::string all;
  for (const std::string& line : trace) all += "  " + line + "\n";
  return all + "  => " + (error ? error->message : done() ? "done" : "incomplete") + "\n";
}

Outcome run(World& world, const Command& command, const RunOptions& options) {
  // A hook may replace that of the world.
  const std::shared_ptr<const Inventory> inventory =
      options.inventory ? options.inventory : world.inventory();
  ops::Identity identity = nextIdentity(world);
  if (options.by_colleague) identity.login = "colleague";
  identity.pipeline = options.pipeline;
  if (!options.pipeline.empty()) identity.login = fmt::format("runner{}", world.commands);
  return SimProcess(world, {*inventory, identity, options, command.unfenced, nullptr, nullptr,
                            options.wait_until})
      .execute(command);
}

std::unique_ptr<OpenProcess> openProcess(World& world, ProcessSetup setup) {
  return std::make_unique<SimProcess>(world, std::move(setup));
}

Violations checkEnded(const World& world, const std::string& host, const std::string& op,
                      const Answer& answer) {
  Violations found;
  for (const EndedProcess& ended : answer.ended)
    for (std::string& one :
         checkNotPublished(world, host, ended, op == protocol::opOf<protocol::RestartRequest>()))
      found.push_back(std::move(one));
  return found;
}

ops::Identity nextIdentity(World& world) {
  return {"operator", "workstation", "boot", ::getpid(),
          fmt::format("command {}", ++world.commands)};
}

RunOptions atStep(const std::string& name, const std::function<void(Process&)>& act, int nth) {
  RunOptions options;
  options.before_step = [=](Process& process, std::string_view step) mutable {
    if (step == name && --nth == 0) act(process);
  };
  return options;
}

RunOptions atEffect(const std::string& op, const std::function<void(Process&)>& act, int nth) {
  RunOptions options;
  options.before_effect = [=](Process& process, const Effect& effect) mutable {
    if (effect.op == op && --nth == 0) act(process);
  };
  return options;
}

}  // namespace cctl::opsim
