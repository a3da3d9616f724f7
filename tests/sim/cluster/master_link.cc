#include "sim/cluster/master_link.h"

#include <nlohmann/json.hpp>

#include "protocol/endpoint_probe.h"
#include "protocol/watch.h"
#include "sim/ops/fake_connection.h"
#include "sim/ops/process.h"

namespace cctl::opsim {
namespace {

using protocol::FrameKind;
using protocol::opOf;

constexpr Millis kLinkLatency{1};
constexpr Millis kLinkPoll{50};
constexpr Millis kDialTimeout{5'000};

// Changes whenever a watch would report something.
size_t fingerprintOf(const FakeHost& host) {
  size_t sum = 0;
  const auto add = [&sum](auto value) { sum = sum * 1'000'003 + static_cast<size_t>(value); };
  for (const auto& [ref, instance] : host.instances) {
    add(instance.current * 4 + (instance.held ? 1 : 0) + (instance.in_handover ? 2 : 0));
    for (const auto& [number, generation] : instance.generations) {
      add(generation.state);
      add(generation.pid * 4 + (generation.up ? 1 : 0) + (generation.waits ? 2 : 0));
      const auto& checks = generation.checks;
      add(checks && checks->failing ? checks->failing->failures : 0);
      add(checks && checks->due_restart ? checks->due_restart->turn() : protocol::RestartTurn());
    }
  }
  for (const auto& [name, service] : host.names) add(service.revision);
  return sum;
}

class MasterLink final : public ssh::Stream {
 public:
  MasterLink(Cluster& cluster, std::string master, const Party& party, FakeHost& host)
      : cluster_(cluster), master_(std::move(master)), party_(party), host_(host) {
    later(kLinkPoll, [this] { poll(); });
  }

  Result<void> write(std::string_view bytes, Deadline deadline,
                     const CancelToken* cancel) override {
    decoder_.feed(bytes);
    CCTL_TRY(const std::optional<protocol::Frame> frame, decoder_.next());
    if (!frame || frame->kind != FrameKind::kRequest) return {};
    if (!deadline.passed()) return call(*frame, cancel);
    later(kLinkLatency, [this, request = *frame] { serveUnawaited(request); });
    return {};
  }
  Result<size_t> read(char*, size_t, Deadline, const CancelToken*) override { return 0; }
  void setOnData(std::function<void(std::string_view)> call) override {
    on_data_ = std::move(call);
  }
  void setOnClose(std::function<void(const Error&)> call) override { on_close_ = std::move(call); }
  void pause(bool) override {}
  void closeWrite() override {}
  void close() override { closed_ = true; }

 private:
  void later(Millis delay, const std::function<void()>& act) {
    cluster_.fibers.at(cluster_.world.now + delay, &party_,
                       [this, act, alive = std::weak_ptr(alive_)] {
                         if (!alive.expired() && !closed_) act();
                       });
  }

  bool hasEnded() const {
    return host_.sessions != session_ || host_.connections != connection_ || !host_.shim_runs;
  }
  bool arrives() const {
    return host_.reachable() && !hasEnded() && cluster_.cut(master_, host_) != Cut::kBothWays;
  }
  bool answers() const { return !hasEnded() && cluster_.talks(master_, host_); }

  void poll() {
    if (hasEnded() && host_.powered && cluster_.cut(master_, host_) == Cut::kNone) {
      closed_ = true;
      return on_close_({Code::kUnreachable, "closed by the other side"});
    }
    if (answers()) reportChanges();
    later(kLinkPoll, [this] { poll(); });
  }

  void reportChanges(const std::vector<protocol::LeaderQuestion>& questions = {}) {
    const size_t fingerprint = fingerprintOf(host_);
    if (watch_ == 0 || (items_ > 0 && fingerprint == reported_ && questions.empty())) return;
    reported_ = fingerprint;
    protocol::WatchItem item;
    item.questions = questions;
    item.seq = ++items_;
    item.complete = item.seq == 1;
    if (item.complete)
      item.sample = {.memory_total = host_.memory,
                     .disk_used = host_.disk_total - host_.disk_free,
                     .disk_total = host_.disk_total};
    std::map<protocol::GenerationRef, std::string> now;
    for (protocol::InstanceStatus& one : host_.statuses("")) {
      const protocol::GenerationRef ref{one.service, one.index, one.generation};
      now[ref] = protocol::encodeReply(one);
      if (now[ref] != shown_[ref]) item.instances.push_back(std::move(one));
    }
    for (const auto& [ref, text] : shown_)
      if (!now.contains(ref)) item.removed.push_back(ref);
    shown_ = std::move(now);
    for (const auto& [name, service] : host_.names) item.names[name] = service.revision;
    on_data_(protocol::encodeFrame(FrameKind::kItem, watch_, protocol::encodeReply(item)));
  }

  void reply(uint32_t id, const Answer& answer) { on_data_(answer.frames(id)); }

  void witness(uint32_t id, const protocol::WitnessRequest& request) {
    protocol::WitnessReply seen;
    for (const auto& [name, one] : cluster_.world.hosts)
      if (one.address == request.address && one.powered && !one.cut)
        seen.result = cluster_.shutting_down.contains(name) ? protocol::WitnessResult::kRefused
                                                            : protocol::WitnessResult::kBanner;
    later(seen.result == protocol::WitnessResult::kSilent ? request.timeout : kLinkLatency,
          [this, id, seen] {
            if (answers()) reply(id, {{}, protocol::encodeReply(seen), true, {}});
          });
  }

  protocol::EndpointResult tryEndpoint(const protocol::EndpointProbeRequest& request) const {
    using protocol::EndpointResult;
    const World& world = cluster_.world;
    for (const auto& [name, host] : world.hosts) {
      if (host.address != request.address || !host.powered || host.cut) continue;
      for (const auto& [ref, instance] : host.instances) {
        const FakeGeneration* process = host.listening(ref, {{"main", request.port}});
        if (process == nullptr || (cluster_.firewalled.contains(ref.service) && &host != &host_))
          continue;
        if (request.check == protocol::EndpointCheck::kTcp) return EndpointResult::kPassed;
        if (cluster_.stalled.contains(name)) return EndpointResult::kNoAnswer;
        return process->unready_pid == process->pid ? EndpointResult::kFailed
                                                    : EndpointResult::kPassed;
      }
    }
    return EndpointResult::kNoConnection;
  }

  void probe(uint32_t id, const protocol::EndpointProbeRequest& request) {
    ++cluster_.master_requests[opOf<protocol::EndpointProbeRequest>()];
    const protocol::EndpointProbeReply seen{tryEndpoint(request)};
    later(seen.result == protocol::EndpointResult::kNoAnswer ? request.timeout : kLinkLatency,
          [this, id, seen] {
            if (answers()) reply(id, {{}, protocol::encodeReply(seen), true, {}});
          });
  }

  // TCP delivers the request and its reply once the link works again.
  void serveUnawaited(const protocol::Frame& frame) {
    if (!answers()) return later(kLinkPoll * 4, [this, frame] { serveUnawaited(frame); });
    const Json request = Json::parse(frame.payload);
    const std::string op = request.value("op", "");
    if (op == opOf<protocol::PingRequest>()) return reply(frame.id, {{}, "{}", true, {}});
    if (cluster_.mutant.drops_pushes && op.starts_with("names-")) return;
    if (op == opOf<protocol::WitnessRequest>())
      return witness(frame.id, protocol::decode<protocol::WitnessRequest>(request).value());
    if (op == opOf<protocol::EndpointProbeRequest>())
      return probe(frame.id, protocol::decode<protocol::EndpointProbeRequest>(request).value());
    if (op == opOf<protocol::AnswerRequest>()) {
      const auto sent = protocol::decode<protocol::AnswerRequest>(request).value();
      host_.leader_answers.emplace(sent.id, sent.answer);
      return reply(frame.id, {{}, "{}", true, {}});
    }
    if (op != opOf<protocol::WatchRequest>()) return reply(frame.id, handle(request));
    watch_ = frame.id;
    host_.watched = true;
    host_.gets_turns = true;
    host_.watchers[master_] = [this, alive = std::weak_ptr(alive_)](const auto& question) {
      if (alive.expired()) return;
      later(kLinkLatency, [this, question] {
        if (answers()) reportChanges({question});
      });
    };
    reportChanges();
  }

  // For an instance that this master starts here. A host that was down, and an instance that was
  // faulty a moment ago, may have recovered since the master's decision.
  void checkReplacement(const std::string& service, int index) {
    for (const Endpoint& old : cluster_.world.endpoints(service))
      if (const std::string& host = old.host.str();
          old.instance.index == index && host != host_.name && cluster_.servesClients(old) &&
          cluster_.world.desired(service).placement[index] == host &&
          cluster_.world.read("down/" + host).value.isNull() && !cluster_.wasHarmedLately(host) &&
          !cluster_.talks(master_, cluster_.world.hosts.at(host)))
        cluster_.reportOnce("replaced", fmt::format("{} serves on {}", old.instance, host));
  }

  Answer handle(const Json& request) {
    const std::string op = request.value("op", "");
    ++cluster_.master_requests[op];
    const auto report = [&](bool is_done) {
      if (cluster_.around_request) cluster_.around_request(op + " on " + host_.name, is_done);
    };
    report(false);
    Answer answer = host_.handle(request, cluster_.world.wall(), cluster_.world.programs);
    report(true);
    if (!changesInstances(op) || !answer.accepted) return answer;
    const Json& about = request.contains("spec") ? request["spec"] : request["instance"];
    if (op == opOf<protocol::StartRequest>() && hostsMayHang())
      checkReplacement(about.value("service", ""), about.value("index", 0));
    cluster_.log(fmt::format("{}: {} {}/{} on {}", master_, op, about.value("service", ""),
                             about.value("index", 0), host_.name));
    if (request["caller"].value("token", uint64_t{0}) == 0 &&
        op != opOf<protocol::ReconfigureRequest>())
      cluster_.report(master_, {op + " has no fencing token"});
    cluster_.report(master_, checkEnded(cluster_.world, host_.name, op, answer));
    return answer;
  }

  Result<void> await(const std::function<bool()>& is_met, const CancelToken* cancel) {
    for (Millis silence(0); !closed_; silence = answers() ? Millis(0) : silence + kLinkPoll) {
      if (is_met()) return {};
      if (cancel != nullptr && cancel->cancelled()) return fail(Code::kCancelled, "interrupted");
      if (silence >= ops::kRequestTimeout) break;
      cluster_.fibers.wait(kLinkPoll);
    }
    return fail(Code::kUnreachable, "{}: no answer from the shim in time", host_.name);
  }

  Result<void> call(const protocol::Frame& frame, const CancelToken* cancel) {
    cluster_.fibers.wait(kLinkLatency);
    CCTL_CHECK(await([this] { return arrives(); }, cancel));
    Answer answer = handle(Json::parse(frame.payload));
    const auto is_answered = [&] {
      if (!answers() || !answer.awaited) return answers();
      const auto started = host_.startReply(answer.awaited->first, answer.awaited->second);
      if (started) answer.reply = protocol::encodeReply(*started);
      return started.has_value();
    };
    CCTL_CHECK(await(is_answered, cancel));
    reportChanges();
    reply(frame.id, answer);
    return {};
  }

  Cluster& cluster_;
  const std::string master_;
  const Party& party_;
  FakeHost& host_;
  const int session_ = host_.sessions;
  const int connection_ = host_.connections;
  const std::shared_ptr<int> alive_ = std::make_shared<int>();
  protocol::FrameDecoder decoder_;
  std::function<void(std::string_view)> on_data_;
  std::function<void(const Error&)> on_close_;
  bool closed_ = false;
  uint32_t watch_ = 0;  // the request's id
  uint64_t items_ = 0;
  size_t reported_ = 0;
  std::map<protocol::GenerationRef, std::string> shown_;
};

class FakeDialer final : public serve::Dialer {
 public:
  FakeDialer(Cluster& cluster, std::string master, const Party& party)
      : cluster_(cluster), master_(std::move(master)), party_(party) {}

  Result<std::unique_ptr<ops::HostConnection>> dial(
      const std::shared_ptr<const Inventory>& inventory, const HostName& name,
      const CancelToken*) override {
    FakeHost& host = cluster_.world.hosts.at(name.str());
    const auto is_silent = [&] {
      return !host.powered || cluster_.cut(master_, host) != Cut::kNone;
    };
    const auto failure = [&](const char* text, Cause cause) {
      return fail(Error{Code::kUnreachable, fmt::format("{}: {}", name, text), cause});
    };
    cluster_.fibers.wait(is_silent() || host.frozen ? kDialTimeout : kLinkPoll);
    if (is_silent()) return failure("no answer", Cause::kUnspecified);
    if (cluster_.shutting_down.contains(host.name)) return failure("refused", Cause::kSshRefused);
    if (cluster_.locked_out.contains(host.name))
      return failure("the login was refused", Cause::kSshLoginFailed);
    if (host.frozen) return failure("the shim does not answer", Cause::kShimUnusable);
    if (!host.shim_runs)
      return failure("the shim does not run", cluster_.booted_without_shim.contains(host.name)
                                                  ? Cause::kShimNotBooted
                                                  : Cause::kShimNotRunning);
    return std::make_unique<FakeConnection>(
        host, *inventory, std::make_unique<MasterLink>(cluster_, master_, party_, host));
  }

 private:
  Cluster& cluster_;
  const std::string master_;
  const Party& party_;
};

}  // namespace

std::unique_ptr<serve::Dialer> makeFakeDialer(Cluster& cluster, const std::string& master,
                                              const Party& party) {
  return std::make_unique<FakeDialer>(cluster, master, party);
}

}  // namespace cctl::opsim
