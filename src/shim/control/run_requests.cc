#include "shim/control/run_requests.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <list>

#include "model/core/names.h"
#include "shim/control/heartbeat.h"
#include "shim/decide/forwarded_links.h"
#include "shim/os/nss.h"
#include "shim/prepare/linked_release.h"
#include "shim/prepare/owner_pass.h"
#include "shim/releases/verification.h"
#include "shim/runs/run_input.h"
#include "shim/runs/task_log.h"
#include "shim/storage/presence.h"
#include "shim/supervise/backups.h"
#include "shim/supervise/guests.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

constexpr Millis kRunPollInterval{20};
constexpr size_t kRunChunk = 64u << 10;
// A pipe holds at most 1 MiB. More than that after the end comes from a process that escaped.
constexpr size_t kMaxPipedAfterEnd = 2u << 20;

// Sends a run's output and then its result.
class RunStream final : public Request, public std::enable_shared_from_this<RunStream> {
 public:
  RunStream(const Parts& parts, Runs& runs, Links& links, std::list<TaskLog>& task_logs,
            const Responder& responder)
      : parts_(parts),
        runs_(runs),
        links_(links),
        task_logs_(task_logs),
        responder_(responder),
        heartbeat_(parts.host.loop, responder),
        linker_(parts.host) {}

  void follow(Result<RunHandle> handle) {
    if (!handle) return responder_.error(handle.error());
    handle_ = std::move(*handle);
    if (handle_.input) responder_.data({&protocol::kRunStdout, 1});
    pumpAfter(Millis(0));
  }

  KeptRequest take(const protocol::RunInputRequest& /*request*/, const Responder& responder) {
    if (!handle_.input) return reject(responder, {Code::kNotFound, "the run takes no input"});
    const auto on_write = [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->expectEcho();
    };
    const auto on_end = [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->handle_.endInput();
    };
    return beginInputWrite(parts_.host.loop, handle_.input, {on_write, on_end}, responder);
  }

  KeptRequest take(const protocol::RunResizeRequest& request, const Responder& responder) {
    if (handle_.input) resizeTerminal(handle_.input, request.size);
    expectEcho();
    responder.reply(protocol::encodeReply(protocol::Empty{}));
    return nullptr;
  }

  // Verifies the release, writes and links the run's files, starts it, and follows it.
  void begin(const protocol::RunRequest& request) {
    request_ = request;
    if (request.inside) return follow(startInside());
    const protocol::GenerationSpec& spec = request_.spec;
    if (auto id = parseServiceName(spec.service); !id) return responder_.error(id.error());
    // What it wrote to an empty directory would later pass for the data.
    storage_.begin(
        parts_.host.loop, parts_.host.root, spec,
        request.caller.token != 0 ? StorageCheck::For::kHook : StorageCheck::For::kCommand,
        [this, &spec](const std::string& absent) {
          if (absent.empty()) return verify(request_);
          responder_.error({Code::kRefused, fmt::format("the data of {}/{} is absent: {}",
                                                        spec.service, spec.index, absent)});
        });
  }

 private:
  void verify(const protocol::RunRequest& request) {
    Host& host = parts_.host;
    auto release = host.store.share(request.spec.service, request.spec.version);
    if (!release || request.spec.no_release) return onVerified({});
    if (release->digest != request.spec.release_digest)
      return responder_.error(
          {Code::kRefused, fmt::format("{} {} is installed with another digest on this host",
                                       release->service, release->version)});
    const std::string dir = host.store.dirOf(*release);
    verification_ = std::make_unique<Verification>(
        host.loop, ReleaseCheck(dir, std::move(release), &host.store.cache()),
        Verification::Purpose::kStart,
        [this](const std::vector<Difference>& differences) { onVerified(differences); });
    verification_->begin();
  }

  // The instance's own start has verified and linked the release.
  Result<RunHandle> startInside() {
    protocol::GenerationSpec& spec = request_.spec;
    const std::vector<protocol::InstanceStatus> all = parts_.supervisor.status(spec.service, false);
    const auto running = std::ranges::find_if(all, [&](const protocol::InstanceStatus& one) {
      return one.index == spec.index && one.generation == spec.generation && one.pid != 0;
    });
    if (running == all.end())
      return fail(Code::kFailed, "{}/{} no longer runs", spec.service, spec.index);
    CCTL_TRY(spec, parts_.supervisor.generation({{spec.service, spec.index}, spec.generation}));
    CCTL_TRY(prepared_, prepare({}));
    prepared_.main_pid = running->pid;
    return start();
  }

  void onVerified(const std::vector<Difference>& differences) {
    auto prepared = prepare(differences);
    if (!prepared) return responder_.error(prepared.error());
    prepared_ = std::move(*prepared);
    linker_.begin(prepared_.spec, prepared_.files, [this](const Result<void>& linked) {
      if (!linked) return responder_.error(linked.error());
      passImportedFiles();
    });
  }

  // A hook or a command may come between an import and the next start.
  void passImportedFiles() {
    const protocol::GenerationSpec& spec = prepared_.spec;
    const auto runs = [&](const protocol::InstanceStatus& one) {
      return one.index == spec.index && one.pid != 0;
    };
    if (readStorageRecord(parts_.host.root, {spec.service, spec.index}).imported.empty() ||
        std::ranges::any_of(parts_.supervisor.status(spec.service, false), runs))
      return follow(start());
    owners_.begin(parts_.host, spec, /*is_restart=*/false, [this](const Result<void>& passed) {
      if (!passed) return responder_.error(passed.error());
      follow(start());
    });
  }

  Result<PreparedRun> prepare(const std::vector<Difference>& differences) {
    const protocol::GenerationSpec& spec = request_.spec;
    for (const Difference& difference : differences)
      if (!difference.extra)
        return fail(Code::kRefused,
                    "{0} {1} was modified on this host: {2}; 'clusterctl deploy {0} {1}' "
                    "reinstalls it",
                    spec.service, spec.version, difference.text());
    CCTL_CHECK(parts_.supervisor.fence(spec.service, request_.caller));
    refreshNssAnswers();
    return runs_.prepare(request_);
  }

  Result<RunHandle> start() {
    const protocol::RunRequest request = std::move(request_);
    const protocol::GenerationSpec& spec = request.spec;
    // Again, because the lock may have been taken over while the release was linked.
    CCTL_CHECK(parts_.supervisor.fence(spec.service, request.caller));
    if (const InstanceRecord* record = parts_.host.state.find({spec.service, spec.index});
        record != nullptr && record->in_handover && request.caller.token == 0)
      return fail(Code::kRefused,
                  "{}/{} is being moved or copied, so what the command writes could be lost; run "
                  "it afterwards",
                  spec.service, spec.index);
    if (const std::string why = parts_.supervisor.guests().whyClosed(spec); !why.empty())
      return fail(Code::kRefused, "{}/{} {}", spec.service, spec.index, why);
    parts_.supervisor.backups().beforeCommand(spec.dataOwner());
    CCTL_CHECK(links_.openForRun(forwardedLinks(spec)));
    CCTL_TRY(RunHandle handle, runs_.start(request, std::move(prepared_)));
    if (runsTask(request)) copyToLog(request);
    protocol::Event event;
    event.service = spec.service;
    event.version = spec.version;
    event.by = request.caller.by;
    event.reason = request.caller.reason;
    event.text = "run " + request.id;  // without the command, which may contain secrets
    parts_.host.journal.append(std::move(event));
    return handle;
  }

  void copyToLog(const protocol::RunRequest& request) {
    const protocol::InstanceRef ref{request.spec.service, request.spec.index};
    task_logs_.remove_if([](const TaskLog& one) { return one.hasEnded(); });
    if (auto run = runs_.open(ref.service, request.id))
      task_logs_.emplace_back(
          parts_.host, request.spec, std::move(*run),
          [&supervisor = parts_.supervisor, ref] { return supervisor.logOf(ref); });
  }

  // A stream of input must not put off the timer again and again.
  void expectEcho() {
    if (std::exchange(idle_delay_, Millis(0)) > Millis(1)) pumpAfter(Millis(1));
  }

  void pumpAfter(Millis delay) {
    timer_ = parts_.host.loop.after(delay, [this] { pump(); });
  }

  // The end is checked before the output, so that no output can arrive after the last read.
  void pump() {
    if (responder_.congested()) return pumpAfter(kRunPollInterval);
    if (!outcome_) outcome_ = handle_.outcome();
    const size_t sent =
        sendSome(handle_.out, protocol::kRunStdout) + sendSome(handle_.err, protocol::kRunStderr);
    if (outcome_ && !handle_.detached()) piped_after_end_ += sent;
    if (outcome_ && (sent == 0 || piped_after_end_ > kMaxPipedAfterEnd))
      return responder_.reply(protocol::encodeReply(*outcome_));
    // A writer that has just filled its pipe needs a moment to continue.
    idle_delay_ = sent > 0 ? Millis(0) : std::min(2 * idle_delay_ + Millis(1), kRunPollInterval);
    pumpAfter(idle_delay_);
  }

  size_t sendSome(const Fd& source, char stream) {
    if (!source) return 0;
    std::array<char, 1 + kRunChunk> frame;  // NOLINT(cppcoreguidelines-pro-type-member-init)
    frame[0] = stream;
    const ssize_t got = ::read(source.get(), frame.data() + 1, kRunChunk);
    if (got <= 0) return 0;
    responder_.data({frame.data(), 1 + static_cast<size_t>(got)});
    return static_cast<size_t>(got);
  }

  const Parts& parts_;
  Runs& runs_;
  Links& links_;
  std::list<TaskLog>& task_logs_;  // they outlive their requests
  const Responder responder_;
  Heartbeat heartbeat_;
  StorageCheck storage_;
  OwnerPass owners_;
  std::unique_ptr<Verification> verification_;
  protocol::RunRequest request_;
  PreparedRun prepared_;
  ReleaseLinker linker_;
  RunHandle handle_;
  std::optional<protocol::RunResult> outcome_;
  size_t piped_after_end_ = 0;
  Millis idle_delay_{0};
  Timer timer_;
};

}  // namespace

void addRunRequests(Router& router, const Parts& parts, Runs& runs, Links& links) {
  using RunKey = std::pair<std::string, std::string>;
  const auto with_input = std::make_shared<std::map<RunKey, std::weak_ptr<RunStream>>>();
  const auto task_logs = std::make_shared<std::list<TaskLog>>();
  const auto pass_to_run = [with_input](const auto& request, const Responder& responder) {
    const auto found = with_input->find({request.service, request.id});
    const auto stream = found == with_input->end() ? nullptr : found->second.lock();
    return stream ? stream->take(request, responder)
                  : reject(responder, {Code::kNotFound, "the run has ended"});
  };
  router.add<protocol::RunInputRequest>(pass_to_run);
  router.add<protocol::RunResizeRequest>(pass_to_run);
  router.add<protocol::JobRunRequest>(
      [&](const protocol::JobRunRequest& request, const Responder& responder) {
        answer<protocol::JobRunReply>(responder)(parts.supervisor.runJob(request).transform(
            [](WallTime started) { return protocol::JobRunReply{started}; }));
        return KeptRequest();
      });
  router.add<protocol::RunRequest>(
      [&, with_input, task_logs](const protocol::RunRequest& request, const Responder& responder) {
        auto stream = std::make_shared<RunStream>(parts, runs, links, *task_logs, responder);
        std::erase_if(*with_input, [](const auto& one) { return one.second.expired(); });
        if (request.input) with_input->emplace(RunKey{request.spec.service, request.id}, stream);
        auto existing = runs.open(request.spec.service, request.id);
        if (existing ? request.detached : existing.error().code != Code::kNotFound)
          stream->follow(std::move(existing));
        else
          stream->begin(request);
        return stream;
      });
  router.add<protocol::RunAwaitRequest>(
      [&, task_logs](const protocol::RunAwaitRequest& request, const Responder& responder) {
        auto stream = std::make_shared<RunStream>(parts, runs, links, *task_logs, responder);
        stream->follow(runs.open(request.service, request.id));
        return stream;
      });
}

}  // namespace cctl::shim
