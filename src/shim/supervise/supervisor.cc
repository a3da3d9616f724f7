#include "shim/supervise/supervisor.h"

#include <csignal>
#include <set>

#include "model/core/names.h"
#include "shim/decide/host_shutdown.h"
#include "shim/decide/job_plan.h"
#include "shim/decide/redaction.h"
#include "shim/decide/status.h"
#include "shim/supervise/backups.h"
#include "shim/supervise/boot_waits.h"
#include "shim/supervise/guests.h"
#include "shim/supervise/ordered_stop.h"
#include "shim/supervise/port_allocator.h"
#include "shim/supervise/renderings.h"
#include "shim/supervise/socket_keeper.h"
#include "shim/supervise/takeover.h"

namespace cctl::shim {
namespace {

using protocol::Caller;
using protocol::InstanceRef;
using protocol::InstanceState;
using protocol::StopReply;

Generation::OnStarted answerStartDurably(Storage& storage, ReplyTo<protocol::StartReply> done) {
  return [&storage, done](const protocol::StartReply& reply) {
    answerDurably(storage, done, reply,
                  reply.state == InstanceState::kReady
                      ? "the instance is ready"
                      : "the instance has started and is not ready");
  };
}

// The handover mark is durable by itself, and the disk may be full.
void answerStop(Storage& storage, bool in_handover, const ReplyTo<StopReply>& done,
                const StopReply& reply) {
  in_handover ? done(reply) : answerDurably(storage, done, reply, "the instance has stopped");
}

void stopAll(const std::vector<Generation*>& generations, const on::Stop& request,
             const std::function<void(const StopReply&)>& done) {
  if (generations.empty()) return done({});
  struct Progress {
    size_t left = 0;
    StopReply reply;
  };
  const auto progress = std::make_shared<Progress>();
  progress->left = generations.size();
  for (Generation* generation : generations) {
    const bool ran = generation->hasProcess();
    const bool is_job = generation->spec().schedule.has_value();
    generation->stop(request, [=](const act::AnswerStops& answer) {
      const bool ended = ran && !answer.run_goes_on;
      progress->reply.stopped += ended ? 1 : 0;
      progress->reply.ended_run |= ended && is_job;
      progress->reply.killed |= answer.killed;
      progress->reply.cut_save |= answer.cut_save;
      progress->reply.run_goes_on |= answer.run_goes_on;
      if (--progress->left == 0) done(progress->reply);
    });
  }
}

// It is being restarted by a request, and all its ports are sockets that stay open meanwhile.
bool keepsClientsWaiting(const Generation& generation) {
  const auto& request = generation.state().start_request;
  const protocol::GenerationSpec& spec = generation.spec();
  return request && request->is_restart && !spec.sockets.empty() &&
         spec.sockets.size() == spec.ports.size();
}

bool isImpaired(const Generation& generation) {
  protocol::InstanceStatus status;
  generation.addImpairments(status);
  return status.failsRepeatedCheck() || status.isRestartDue();
}

protocol::InstanceStatus statusIn(const InstanceRecord& instance, const Generation& generation) {
  protocol::InstanceStatus status = statusOf(generation.state(), generation.situation());
  generation.addImpairments(status);
  status.remade = instance.remade;
  status.has_pre_stop = generation.spec().pre_stop.has_value();
  status.current = status.generation == instance.current;
  status.awaits_owner = generation.awaitsOwner();
  status.is_requested |= status.awaits_owner;
  if (generation.onlyRestores() && status.state == InstanceState::kReady) {
    status.state = InstanceState::kStarting;
    status.note = "loading its data";
  }
  // A command that withdrew it now might be the last one for a long time.
  if (generation.isPaused()) {
    status.state = InstanceState::kReady;
    status.since = generation.readyBeforePause();
    status.note = "stopped briefly for its backup";
  }
  if (!status.current) return status;
  status.waits = !instance.held && (generation.record().waits || instance.in_handover);
  if (status.waits) status.note = whyItWaits(instance, generation.spec());
  if (instance.held && status.state == InstanceState::kStopped) {
    status.note = instance.held_by.empty() ? "stopped" : "stopped by " + instance.held_by;
    status.stopped_by = instance.held_by;
  }
  return status;
}

}  // namespace

Supervisor::Supervisor(const Platform& platform)
    : platform_(platform),
      storage_(platform.storage),
      generations_(std::make_unique<Generations>(
          platform,
          [this](Generation& loaded) {
            guests_->onLoad(loaded);
            takeover_->onLoad(loaded);
          },
          [this](const Generation& changed) {
            backups_->onChange(changed);
            guests_->followSoon();
            boot_waits_->onChange(changed);
            socket_keeper_->onChange(changed);
          },
          [this](const protocol::GenerationSpec& spec) { return guests_->accessOf(spec); })),
      guests_(std::make_unique<Guests>(platform, *generations_)),
      boot_waits_(std::make_unique<BootWaits>(platform, *generations_, *guests_)),
      takeover_(std::make_unique<Takeover>(platform, *generations_)),
      ports_(std::make_unique<PortAllocator>(platform, *generations_)),
      renderings_(std::make_unique<Renderings>(platform, *generations_)),
      backups_(std::make_unique<Backups>(platform, *generations_, *guests_)),
      socket_keeper_(std::make_unique<SocketKeeper>(platform, *generations_)) {}

Supervisor::~Supervisor() = default;

void Supervisor::resume() {
  takeover_->begin();
  guests_->begin();
}

// ---- Fencing ----

uint64_t Supervisor::incarnationHeardOf() const { return newestIncarnation(platform_); }

Result<void> Supervisor::fence(const std::string& service, const Caller& caller) {
  return checkToken(platform_, service, caller);
}

void Supervisor::discard(const GenerationId& id) {
  if (const Generation* loaded = generations_->find(id); !loaded || loaded->state().atRest())
    generations_->remove(id);
}

void Supervisor::fence(const protocol::FenceRequest& request, Done<protocol::Empty> done) {
  if (auto name = parseServiceName(request.service); !name) return done(fail(name.error()));
  if (auto fenced = fence(request.service, request.caller); !fenced)
    return done(fail(fenced.error()));
  answerDurably(storage_, std::move(done), protocol::Empty{});
}

Result<InstanceRecord*> Supervisor::admit(const InstanceRef& ref, const Caller& caller) {
  CCTL_CHECK(fence(ref.service, caller));
  CCTL_CHECK(takeover_->retry(ref));
  return generations_->instance(ref);
}

// ---- New generations and renderings ----

void Supervisor::allocate(const protocol::AllocateRequest& request,
                          Done<protocol::AllocateReply> done) {
  const InstanceRef& ref = request.instance;
  if (auto valid = parseInstanceId(instanceName(ref)); !valid) return done(fail(valid.error()));
  if (auto fenced = fence(ref.service, request.caller); !fenced)
    return done(refuseStart(storage_, ref, request.caller, fenced.error()));
  if (auto known = takeover_->retry(ref); !known) return done(fail(known.error()));
  generations_->prune(ref);
  releaseSockets();
  const auto ports = ports_->allocate(request);
  if (!ports) {
    refuseStart(storage_, ref, request.caller, ports.error());
    return done(fail(ports.error().context(instanceName(ref))));
  }
  InstanceRecord& instance = storage_.findOrAdd(ref);
  instance.in_handover = storage_.hasHandoverMark(ref);  // it outlasts a removal
  GenerationRecord& record = instance.generations.emplace_back();
  record.generation = instance.next_generation++;
  record.ports = *ports;
  for (const protocol::PortWish& wish : request.ports)
    if (wish.socket) record.sockets.push_back(wish.name);
  record.since = platform_.loop.clock().wall();
  answerDurably(storage_, std::move(done),
                protocol::AllocateReply{record.generation, *ports, instance.current});
}

void Supervisor::prepare(const protocol::PrepareRequest& request, Done<protocol::Empty> done) {
  renderings_->prepare(request, std::move(done));
}

void Supervisor::reconfigure(const protocol::ReconfigureRequest& request,
                             Done<protocol::ReconfigureReply> done) {
  renderings_->reconfigure(request, std::move(done));
}

Result<int> Supervisor::chooseLinkPort(PortPool pool) { return ports_->chooseForLink(pool); }

void Supervisor::releaseSockets() {
  for (const InstanceRecord& instance : storage_.state().instances)
    generations_->releaseSockets(instance.ref);
}

// ---- Starts ----

Result<void> Supervisor::setHandover(InstanceRecord& instance, bool in_handover) {
  if (instance.in_handover == in_handover) return {};
  CCTL_CHECK(storage_.setHandoverMark(instance.ref, in_handover));
  instance.in_handover = in_handover;
  guests_->followSoon();
  storage_.touchMemory();
  return {};
}

Result<Generation*> Supervisor::admitStart(const protocol::StartRequest& request) {
  const InstanceRef& ref = request.instance;
  if (!shutdowns_.empty())
    return fail(Code::kRefused, "{} cannot start while its shim stops all services",
                instanceName(ref));
  CCTL_TRY(InstanceRecord * instance, admit(ref, request.caller));
  CCTL_TRY(const GenerationId id, generations_->resolve({ref, request.generation}));
  CCTL_TRY(Generation * chosen, generations_->load(id));
  if (chosen->onlyRestores() && !request.in_handover)
    return fail(Code::kNotFound, "{} has no prepared generation", instanceName(ref));
  // A generation that waits for a restart counts too, because it would come back by itself.
  for (const Generation* other : generations_->of(ref))
    if (other != chosen && !other->state().atRest() &&
        !(other->record().finishes_run && chosen->spec().schedule) &&
        !mayRunTogether(chosen->spec(), other->spec()))
      return fail(Code::kRefused,
                  "{} is stateful, and generation {} still uses its data directory: stop that "
                  "generation first",
                  instanceName(ref), other->id().generation);
  if (instance->in_handover && request.caller.token == 0)
    return fail(Code::kRefused,
                "{} is in a move or a copy, and only the registry knows which host has its data: "
                "run 'clusterctl sync' once there is a quorum",
                instanceName(ref));
  if (const std::string why = guests_->whyClosed(chosen->spec()); !why.empty())
    return fail(Code::kRefused, "{} {}", instanceName(ref), why);
  CCTL_CHECK(setHandover(*instance, request.in_handover));
  return chosen;
}

void Supervisor::clearHold(const GenerationId& id) {
  InstanceRecord& instance = *storage_.find(id.ref);
  instance.held = instance.remade = false;
  instance.held_by.clear();
  instance.find(id.generation)->waits = false;
  storage_.touch();
}

void Supervisor::start(const protocol::StartRequest& request, Done<protocol::StartReply> done) {
  const InstanceRecord* before = storage_.find(request.instance);
  const bool was_in_handover = before != nullptr && before->in_handover;
  const auto admitted = admitStart(request);
  if (!admitted)
    return done(refuseStart(storage_, request.instance, request.caller, admitted.error()));
  Generation& chosen = **admitted;
  storage_.claimDirs(chosen.spec());
  if (chosen.spec().schedule) inheritRuns(storage_.find(request.instance)->job, request);
  // A job's run that fell due during the wait is still started.
  if (chosen.spec().schedule && !chosen.spec().boot_waits && !was_in_handover &&
      chosen.record().waits)
    Takeover::resume(chosen);
  clearHold(chosen.id());
  journalRequest(storage_, chosen.id(), request.caller, "start");
  chosen.start(on::Start{}, answerStartDurably(storage_, std::move(done)));
}

void Supervisor::restart(const protocol::RestartRequest& request, Done<protocol::StartReply> done) {
  const auto admitted = admitStart({.instance = request.instance, .caller = request.caller});
  if (!admitted)
    return done(refuseStart(storage_, request.instance, request.caller, admitted.error()));
  Generation& chosen = **admitted;
  if (chosen.hasProcess())  // it keeps running if it could not start again
    if (const auto possible = chosen.preparation().predict(); !possible)
      return done(refuseStart(storage_, request.instance, request.caller, possible.error()));
  if (request.files)
    return renderings_->rewrite(*request.files, [=, this](const auto& before) {
      if (!before) return done(fail(before.error()));
      restart({request.instance, request.caller, std::nullopt}, done);
    });
  clearHold(chosen.id());
  journalRequest(storage_, chosen.id(), request.caller, "restart");
  chosen.start(on::Restart{}, answerStartDurably(storage_, std::move(done)));
}

Result<WallTime> Supervisor::runJob(const protocol::JobRunRequest& request) {
  const InstanceRef& ref = request.instance;
  CCTL_TRY(const InstanceRecord* instance, generations_->instance(ref));
  Generation* job = generations_->find({ref, instance->current});
  const std::string name = instanceName(ref);
  if (!job || !job->state().on_schedule) return fail(Code::kRefused, "{} is not scheduled", name);
  if (instance->in_handover) return fail(Code::kRefused, "{} is being moved", name);
  if (const std::string why = guests_->whyClosed(job->spec()); !why.empty())
    return fail(Code::kRefused, "{} {}", name, why);
  if (job->state().phase != Phase::kScheduled || job->situation().other_live != 0 ||
      instance->job.retry_at)
    return fail(Code::kRefused, "{} has a run in progress", name);
  if (!request.arguments.empty() && job->spec().argv.empty())
    return fail(Code::kRefused, "{} has no `run`, so arguments would replace its image's command",
                name);
  if (!job->spec().data_of.empty()) backups_->beforeCommand(job->spec().dataOwner());
  journalRequest(storage_, job->id(), request.caller, "run now");
  const WallTime now = platform_.loop.clock().wall();
  job->post(on::RunJob{now, request.arguments});
  return now;
}

// ---- Stops and signals ----

void Supervisor::stop(const protocol::StopRequest& request, Done<StopReply> done) {
  const GenerationId id{request.instance, request.generation};
  const auto admitted = admit(id.ref, request.caller);
  if (!admitted) return done(fail(admitted.error()));
  InstanceRecord& instance = **admitted;
  if (id.generation != 0 && !instance.find(id.generation))
    return done(
        fail(Code::kNotFound, "{} has no generation {}", instanceName(id.ref), id.generation));
  if (request.in_handover)
    if (auto marked = setHandover(instance, true); !marked) return done(fail(marked.error()));
  if (request.hold && (id.generation == 0 || id.generation == instance.current)) {
    instance.held = true;
    instance.held_by = request.caller.by;
    instance.remade = false;
    for (GenerationRecord& record : instance.generations) record.waits = false;
  }
  std::vector<Generation*> stopping;
  for (GenerationRecord& record : instance.generations) {
    if (id.generation != 0 && record.generation != id.generation) continue;
    record.up = false;
    if (Generation* loaded = generations_->find({id.ref, record.generation}))
      stopping.push_back(loaded);
  }
  storage_.touch();
  generations_->passOnCurrent(instance, request.back_to);
  journalRequest(storage_, id, request.caller, request.hold ? "stop" : "stop this generation");
  stopAll(stopping, {.after_run = request.after_run},
          [this, in_handover = request.in_handover, done](const StopReply& reply) {
            answerStop(storage_, in_handover, done, reply);
          });
}

void Supervisor::forget(const protocol::ForgetRequest& request, Done<StopReply> done) {
  const InstanceRef ref = request.instance;
  const auto instance = admit(ref, request.caller);
  if (!instance) return done(fail(instance.error()));
  // After a lost host's return, nothing else tells the guests that their data was replaced.
  if (request.data_moved && !guests_->of(ref).empty())
    if (auto marked = setHandover(**instance, true); !marked) return done(fail(marked.error()));
  (*instance)->held = true;  // in case the shim dies before all has ended
  storage_.touch();
  journalRequest(storage_, {ref}, request.caller, "remove");
  const bool in_handover = (*instance)->in_handover;
  const auto remove = [=, this](const Result<StopReply>& reply) {
    if (!reply) return done(reply);
    if (!generations_->atRest(ref))
      return done(fail(Code::kLocked, "{}: not forgotten: another order has started it meanwhile",
                       instanceName(ref)));
    generations_->removeInstance(ref);
    guests_->followSoon();
    answerStop(storage_, in_handover, done, *reply);
  };
  stopAll(generations_->of(ref), {},
          [=, this](const StopReply& reply) { answerStop(storage_, in_handover, remove, reply); });
}

void Supervisor::stopEverything(const Caller& caller, std::function<void()> done) {
  takeover_->retryAll();
  const on::Stop request{.until_next_shim = true,
                         .reason = caller.reason == kHostShutsDown ? kStoppedForShutdown : ""};
  shutdowns_.push_back(std::make_unique<OrderedStop>(
      platform_.loop, *generations_, request,
      [this, done] { storage_.whenDurable([done](const Result<void>&) { done(); }); }));
}

void Supervisor::endLines() {
  for (const Generation* generation : generations_->all()) generation->tree().flushOutput();
}

void Supervisor::signal(const protocol::SignalRequest& request, Done<protocol::Empty> done) {
  const auto instance = admit(request.instance, request.caller);
  if (!instance) return done(fail(instance.error()));
  if (request.signal < 1 || request.signal > 64)
    return done(fail(Code::kBadInput, "{} is not a signal", request.signal));
  const GenerationId id{request.instance, (*instance)->current};
  Generation* target = generations_->find(id);
  if (request.reload && target && (target->runsProgram() || target->spec().schedule)) {
    if (renderings_->deferWhileBusy(id, [=, this] { signal(request, done); })) return;
    journalRequest(storage_, id, request.caller, "reload");
    return renderings_->reload(id, request.signal, [done](const Result<void>& reloaded) {
      done(reloaded.transform([] { return protocol::Empty{}; }));
    });
  }
  const bool runs = target && target->runsProgram();
  const Jvms jvms = runs && request.signal == SIGQUIT ? target->tree().jvms() : Jvms();
  if (jvms.areBehindScript() && !jvms.canPrintStacks())
    return done(fail(Code::kRefused,
                     "the JVM of {} does not handle SIGQUIT, and its start script would get the "
                     "signal; remove -Xrs for a thread dump, or start the JVM with `exec`",
                     instanceName(id.ref)));
  if (jvms.areBehindScript())
    jvms.requestStacks();
  else if (!runs || !target->tree().signalMain(request.signal))
    return done(fail(Code::kFailed, "{} does not run", instanceName(id.ref)));
  journalRequest(storage_, id, request.caller, fmt::format("signal {}", request.signal));
  target->post(on::Signaled{request.signal});
  done(protocol::Empty{});
}

protocol::EndStopReply Supervisor::endStop(const protocol::EndStopRequest& request) {
  for (Generation* one : generations_->of(request.instance)) {
    if (!one->state().isEnding()) continue;
    journalRequest(storage_, one->id(), request.caller, "end its stop");
    one->post(on::Kill{});
    return {.was_stopping = true};
  }
  return {};
}

void Supervisor::preStop(const protocol::PreStopRequest& request, const std::weak_ptr<void>& asker, Done<protocol::Empty> done) {
  renderings_->preStop(request, asker, std::move(done));
}

void Supervisor::recheck(const protocol::RecheckRequest& request,
                         Done<protocol::RecheckReply> done) {
  Generation* target = generations_->find({request.instance, request.generation});
  if (target == nullptr)
    return done(fail(Code::kNotFound, "{} does not run", instanceName(request.instance)));
  target->recheck(std::move(done));
}

// The session identifies most senders, and is cheaper to read than the tag.
Generation* Supervisor::generationOf(int pid) const {
  for (const auto detail : {Driver::Detail::kIdentity, Driver::Detail::kWithMarks}) {
    const Sender sender = platform_.driver.sender(pid, detail);
    for (Generation* generation : generations_->all())
      if (generation->tree().contains(sender)) return generation;
  }
  return nullptr;
}

void Supervisor::onNotification(int pid, const std::map<std::string, std::string>& said) {
  if (Generation* sender = generationOf(pid)) sender->onNotification(said);
}

std::optional<InstanceRef> Supervisor::instanceOf(int pid) const {
  const Generation* generation = generationOf(pid);
  return generation ? std::optional(generation->id().ref) : std::nullopt;
}

// ---- Queries ----

Result<protocol::GenerationSpec> Supervisor::generation(
    const protocol::GenerationRequest& request) {
  CCTL_TRY(const GenerationId id, generations_->resolve({request.instance, request.generation}));
  CCTL_TRY(protocol::GenerationSpec spec, storage_.readSpec(id));
  if (const std::optional<ProcessRecord>& process = storage_.find(id)->process)
    spec.needs_at_start = process->needs;
  return spec;
}

std::vector<protocol::InstanceStatus> Supervisor::status(const std::string& service,
                                                         bool with_figures) {
  std::vector<protocol::InstanceStatus> found;
  for (const InstanceRecord& instance : storage_.state().instances) {
    if (!service.empty() && instance.ref.service != service) continue;
    for (const GenerationRecord& record : instance.generations) {
      if (!record.prepared) continue;
      const GenerationId id{instance.ref, record.generation};
      const bool is_current = record.generation == instance.current;
      const Generation* loaded =
          is_current ? generations_->load(id).value_or(nullptr) : generations_->find(id);
      if (!loaded || (!is_current && loaded->state().phase == Phase::kStopped)) continue;
      protocol::InstanceStatus& status = found.emplace_back(statusIn(instance, *loaded));
      if (std::string note = boot_waits_->noteOf(*loaded); !note.empty()) status.note = note;
      // A guest waits if a command has stopped it for its owner.
      if ((loaded->isParked() && !loaded->isPaused()) || (status.waits && !status.data_of.empty()))
        if (std::string why = guests_->whyClosed(loaded->spec()); !why.empty())
          status.note = std::move(why);
      if (status.pid != 0 && status.network_problem.empty())
        status.network_problem = loaded->tree().networkProblem();
      if (platform_.add_address) platform_.add_address(loaded->spec(), status);
      if (!instance.held) status.blocked = platform_.blocked(status.service);
      if (platform_.layer_databases && loaded->spec().container)
        status.layer_databases = platform_.layer_databases(loaded->spec());
      status.missing_disk = platform_.missing_disk(instance.ref);
      if (is_current && loaded->spec().backup) status.backup = backups_->status(*loaded);
      if (const protocol::MemberStatus* member = loaded->member())
        status.member.emplace(*member).lapse = redact(member->lapse, loaded->secrets());
      if (!with_figures) continue;
      status.has_data = storage_.hasData(instance.ref);
      if (status.pid != 0) loaded->tree().addUsage(status);
    }
  }
  return found;
}

const protocol::GenerationSpec* Supervisor::specOf(const GenerationId& id) const {
  const Generation* loaded = generations_->find(id);
  return loaded != nullptr ? &loaded->spec() : nullptr;
}

std::optional<bool> Supervisor::isReady(const InstanceRef& ref,
                                        const std::map<std::string, int>& ports) const {
  const InstanceRecord* instance = storage_.find(ref);
  if (!instance) return std::nullopt;
  std::optional<bool> ready;
  // Generations with passed sockets have the same ports: one of them is enough.
  for (const GenerationRecord& record : instance->generations) {
    if (record.ports != ports) continue;
    const Generation* loaded = generations_->find({ref, record.generation});
    if (loaded && (keepsClientsWaiting(*loaded) || isImpaired(*loaded))) return std::nullopt;
    ready = ready.value_or(false) || (loaded && loaded->state().phase == Phase::kReady);
  }
  return ready;
}

static std::set<int> ownPortsOf(const protocol::GenerationSpec& spec) {
  std::set<int> ports;
  for (const auto& [name, number] : spec.ports)
    if (spec.container && spec.container->inside_ports.contains(name))
      ports.insert(spec.container->inside_ports.at(name));
    else if (std::ranges::count(spec.sockets, name) == 0)
      ports.insert(number);
  return ports;
}

// An image may have a HEALTHCHECK of its own.
static bool isCheckedByCommand(const protocol::GenerationSpec& spec) {
  using protocol::ProbeKind;
  if (spec.container && !spec.container->host_network) return false;
  return spec.container || spec.ready.kind == ProbeKind::kExec ||
         (spec.live && spec.live->probe.kind == ProbeKind::kExec);
}

std::vector<Supervisor::Running> Supervisor::running() const {
  std::vector<Running> found;
  for (const Generation* one : generations_->all())
    if (const protocol::GenerationSpec& spec = one->spec(); one->hasProcess())
      found.push_back({one->id().ref, spec.version, one->record().process->pid, spec.generation,
                       spec.ports, spec.sockets, one->tree().programPid(), ownPortsOf(spec),
                       isCheckedByCommand(spec), [this, id = one->id()] {
                         const Generation* now = generations_->find(id);
                         return now ? now->tree().processes() : std::vector<int>();
                       }});
  return found;
}

std::vector<protocol::Link> Supervisor::linksInUse() const {
  std::vector<protocol::Link> links;
  for (const InstanceRecord& instance : storage_.state().instances)
    for (const GenerationRecord& record : instance.generations)
      if (!record.links.empty() && generations_->isInUse(instance, record))
        links.insert(links.end(), record.links.begin(), record.links.end());
  return links;
}

std::shared_ptr<LogFile> Supervisor::logOf(const InstanceRef& ref) {
  return storage_.find(ref) ? storage_.logOf(ref) : nullptr;
}

std::vector<std::string> Supervisor::secretsOf(const InstanceRef& ref) {
  std::set<std::string> all;
  if (const InstanceRecord* instance = storage_.find(ref))
    for (const GenerationRecord& record : instance->generations) {
      if (!record.prepared) continue;
      if (const auto loaded = generations_->load({ref, record.generation}))
        all.insert((*loaded)->secrets().begin(), (*loaded)->secrets().end());
    }
  return {all.begin(), all.end()};
}

}  // namespace cctl::shim
