#include "shim/control/monitor_requests.h"

#include <algorithm>
#include <deque>

#include "protocol/endpoint_probe.h"
#include "shim/discovery/view_text.h"
#include "shim/host.h"
#include "shim/monitor/instance_tracker.h"
#include "shim/monitor/witness.h"
#include "shim/os/proc.h"
#include "shim/os/socket_address.h"
#include "shim/supervise/probe.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

constexpr size_t kEventsPerItem = 256;
constexpr size_t kMaxWaitingEvents = 1024;  // for a client that does not read

struct WitnessCall final : Request {
  WitnessCall(EventLoop& loop, const Responder& responder)
      : witness(loop, [responder](protocol::WitnessResult result) {
          responder.reply(protocol::encodeReply(protocol::WitnessReply{result}));
        }) {}
  Witness witness;
};

KeptRequest onWitness(const Parts& parts, const protocol::WitnessRequest& request,
                      const Responder& responder) {
  auto call = std::make_shared<WitnessCall>(parts.host.loop, responder);
  if (auto begun = call->witness.begin(request); !begun) return reject(responder, begun.error());
  return call;
}

struct EndpointProbeCall final : Request {
  bool has_connected = false;
  std::unique_ptr<ProbeAttempt> attempt;

  protocol::EndpointResult resultOf(Verdict verdict) const {
    using protocol::EndpointResult;
    if (verdict == Verdict::kGood) return EndpointResult::kPassed;
    if (!has_connected) return EndpointResult::kNoConnection;
    return verdict == Verdict::kBad ? EndpointResult::kFailed : EndpointResult::kNoAnswer;
  }
};

KeptRequest onEndpointProbe(const Parts& parts, const protocol::EndpointProbeRequest& request,
                            const Responder& responder) {
  using protocol::EndpointCheck;
  using protocol::ProbeKind;
  if (const auto address = socketAddress(request.address, request.port); !address)
    return reject(responder, address.error());
  auto call = std::make_shared<EndpointProbeCall>();
  ProbeTarget target;
  target.probe.kind = request.check == EndpointCheck::kHttp   ? ProbeKind::kHttp
                      : request.check == EndpointCheck::kGrpc ? ProbeKind::kGrpc
                                                              : ProbeKind::kTcp;
  target.probe.path = request.path;
  target.probe.host = request.host;
  target.probe.statuses = request.statuses;
  target.port = request.port;
  target.addresses = {request.address};
  target.attempt_timeout = std::clamp(request.timeout, Millis(1), Millis(60'000));
  target.excuses_silence = true;
  // The attempt asks this as soon as it is connected.
  target.taker = [&state = *call](const std::string&, int) {
    state.has_connected = true;
    return Taker::kService;
  };
  call->attempt = ProbeAttempt::begin(
      parts.host.loop, target, [&state = *call, responder](Verdict verdict, const std::string&) {
        responder.reply(
            protocol::encodeReply(protocol::EndpointProbeReply{state.resultOf(verdict)}));
      });
  return call;
}

std::vector<UsageSampler::MainProcess> mainProcessesOf(const Supervisor& supervisor) {
  std::vector<UsageSampler::MainProcess> processes;
  for (const Supervisor::Running& running : supervisor.running())
    processes.push_back({running.ref, running.program_pid});
  return processes;
}

void storeUsage(const protocol::UsageReply& usage, SeriesStore& series) {
  const protocol::HostUsage& host = usage.host.back();
  series.add({protocol::kHostSeries}, host.at, protocol::seriesValues(host, usage.cpus));
  for (const protocol::InstanceUsage& one : usage.instances)
    series.add(
        {protocol::kInstanceSeries, one.instance.service, std::to_string(one.instance.index)},
        host.at, protocol::seriesValues(one.points.back()));
}

}  // namespace

// One watch. It only notes that something has changed, and compares the state with the client's at
// the end of the turn. Changes therefore coalesce while the client is not reading.
class MonitorRequests::Stream final : public Request, public std::enable_shared_from_this<Stream> {
 public:
  Stream(MonitorRequests& owner, Responder responder)
      : owner_(owner),
        host_(owner.parts_.host),
        responder_(std::move(responder)),
        observer_(host_.journal.observe([this](const protocol::Event& event) { onEvent(event); })) {
    owner_.streams_.insert(this);
    owner_.sampler_.setRecording(true);
    for (const std::string& service : owner_.names_.services())
      changed_names_[service] = owner_.names_.revisionOf(service);
  }
  ~Stream() override {
    host_.journal.unobserve(observer_);
    owner_.streams_.erase(this);
    owner_.sampler_.setRecording(!owner_.streams_.empty());
  }

  void onStateChange() {
    state_changed_ = true;
    sendAtTurnEnd();
  }
  void onNamesChange(const std::string& service, uint64_t revision) {
    changed_names_[service] = std::max(changed_names_[service], revision);
    sendAtTurnEnd();
  }
  void onSample(const protocol::HostSample& sample) {
    sample_ = sample;
    sample_->disks = host_.storage.disks(StorageWatch::RootTest::kInWorker);
    sample_->faults = host_.faults();
    onStateChange();
  }
  bool pass(const protocol::LeaderQuestion& question) {
    if (responder_.congested()) return false;
    questions_.push_back(question);
    sendAtTurnEnd();
    return true;
  }
  void onDrained() override { sendAtTurnEnd(); }

 private:
  void onEvent(const protocol::Event& event) {
    if (events_.size() >= kMaxWaitingEvents && responder_.congested())
      return responder_.error({Code::kFailed, "the watch was not read in time; open a new one"});
    protocol::Event& copy = events_.emplace_back(event);
    if (copy.exit && !copy.alert) copy.exit->last_lines.clear();
    // The revision has been sent, so its event waits for the next item. That halves what each
    // change of endpoints makes all hosts send to all masters.
    if (event.kind != protocol::EventKind::kNames) sendAtTurnEnd();
  }

  void sendAtTurnEnd() {
    if (std::exchange(send_due_, true)) return;
    host_.loop.atTurnEnd([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->sendChanges();
    });
  }

  void sendChanges() {
    host_.journal.flush();  // so that events travel with the changes that they describe
    send_due_ = false;
    if (responder_.congested()) return;
    InstanceChanges changes;
    if (std::exchange(state_changed_, false))
      changes = tracker_.update(owner_.parts_.supervisor.status("", false));
    if (!changes.restarted.empty()) {
      protocol::WatchItem item;
      item.instances = std::move(changes.restarted);
      send(item);
    }
    protocol::WatchItem item;
    item.complete = sent_ == 0;
    item.instances = std::move(changes.changed);
    item.removed = std::move(changes.removed);
    item.names = takeNameChanges();
    item.questions = std::exchange(questions_, {});
    item.sample = std::exchange(sample_, std::nullopt);
    for (; !events_.empty() && item.events.size() < kEventsPerItem; events_.pop_front())
      item.events.push_back(std::move(events_.front()));
    if (item.sample || !item.instances.empty() || !item.removed.empty() || !item.names.empty() ||
        !item.events.empty() || !item.questions.empty())
      send(item);
    if (!events_.empty()) sendAtTurnEnd();
  }

  std::map<std::string, uint64_t> takeNameChanges() {
    std::map<std::string, uint64_t> revisions;
    for (const auto& [service, revision] : std::exchange(changed_names_, {}))
      if (revisions_[service] < revision) revisions[service] = revisions_[service] = revision;
    return revisions;
  }

  void send(protocol::WatchItem& item) {
    item.boot_id = boot_id_;
    item.seq = ++sent_;
    item.journal_seq = events_.empty() ? host_.journal.lastSeq() : events_.front().seq - 1;
    responder_.item(protocol::encodeReply(item));
  }

  MonitorRequests& owner_;
  Host& host_;
  const Responder responder_;
  const uint64_t observer_;
  const std::string boot_id_ = bootId();

  // What the client has been sent.
  uint64_t sent_ = 0;
  InstanceTracker tracker_;
  std::map<std::string, uint64_t> revisions_;

  // What the next item has to cover.
  bool send_due_ = false;
  bool state_changed_ = false;
  std::map<std::string, uint64_t> changed_names_;
  std::deque<protocol::Event> events_;
  std::vector<protocol::LeaderQuestion> questions_;
  std::optional<protocol::HostSample> sample_;
};

MonitorRequests::MonitorRequests(Router& router, const Parts& parts, Names& names,
                                 SeriesStore& series)
    : parts_(parts),
      names_(names),
      sampler_(
          parts.host.loop, parts.host.root, [this] { return mainProcessesOf(parts_.supervisor); },
          [this, &series](const protocol::HostSample& sample) {
            storeUsage(sampler_.report({}), series);
            for (Stream* stream : streams_) stream->onSample(sample);
          }),
      questions_(router, parts.host.loop, [this](const protocol::LeaderQuestion& question) {
        bool is_taken = false;
        for (Stream* stream : streams_) is_taken |= stream->pass(question);
        return is_taken;
      }) {
  names.onChange([this](const std::string& service) {
    if (streams_.empty()) return;
    // A master takes the revision as an acknowledgement.
    names_.whenDurable([this, service, revision = names_.revisionOf(service)](const Result<void>&) {
      for (Stream* stream : streams_) stream->onNamesChange(service, revision);
    });
  });
  router.addRaw<protocol::PingRequest>([](const Json&, const Responder& responder) {
    responder.reply("{}");
    return KeptRequest();
  });
  router.add<protocol::WatchRequest>(
      [this](const protocol::WatchRequest&, const Responder& responder) {
        State& state = parts_.host.state;
        if (!std::exchange(state.data().watched, true)) state.touch();
        auto stream = std::make_shared<Stream>(*this, responder);
        stream->onSample(sampler_.hostNow());
        return KeptRequest(stream);
      });
  router.add(parts, onWitness);
  router.add(parts, onEndpointProbe);
  router.add<protocol::UsageRequest>(
      [this](const protocol::UsageRequest& request, const Responder& responder) {
        sampler_.whenCurrent([this, request, responder] {
          responder.reply(protocol::encodeReply(sampler_.report(request)));
        });
        return KeptRequest();
      });
}

std::vector<Endpoint> MonitorRequests::endpointsForTurns(const std::string& service) const {
  if (streams_.empty()) return {};
  return parseShownEndpoints(std::string(names_.registeredList(service)));
}

void MonitorRequests::onStateChange() {
  for (Stream* stream : streams_) stream->onStateChange();
}

}  // namespace cctl::shim
