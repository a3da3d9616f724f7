#include "shim/supervise/renderings.h"

#include "protocol/generation_edits.h"
#include "shim/decide/forwarded_links.h"
#include "shim/decide/redaction.h"
#include "shim/decide/reports.h"
#include "shim/releases/generation_files.h"
#include "shim/supervise/check_trial.h"
#include "shim/supervise/service_commands.h"

namespace cctl::shim {

bool Renderings::deferWhileBusy(const GenerationId& id, std::function<void()> retry) {
  const auto found = busy_.find(id);
  if (found == busy_.end()) return false;
  found->second.deferred.push_back(std::move(retry));
  return true;
}

void Renderings::setBusy(const GenerationId& id, std::unique_ptr<Command> command) {
  busy_[id].command = std::move(command);
  generations_.pin(id);
}

// The generation may be gone by the time `done` is called.
Command::Done Renderings::afterCommand(const protocol::GenerationSpec& spec,
                                       const protocol::TimedCommand& command, ReplyTo<void> done) {
  return [this, id = GenerationId::of(spec), program = command.argv.front(), secrets = spec.secrets,
          done](const CommandResult& result) {
    endBusy(id, [&] { done(outcomeOfCommand(result, program, secrets)); });
  };
}

void Renderings::endBusy(const GenerationId& id, const std::function<void()>& answer) {
  const auto ended = busy_.extract(id);
  generations_.unpin(id);
  answer();
  for (const auto& retry : ended.mapped().deferred) retry();
}

// The result is that of tryChecks().
void Renderings::checkAndTry(const protocol::ReconfigureRequest& request,
                             const protocol::GenerationSpec& after,
                             const ReplyTo<std::string>& done) {
  const auto id = GenerationId::of(after);
  check(after, Driver::Files::kStaged, [=, this](const Result<void>& checked) {
    if (!checked) return done(fail(checked.error()));
    Generation* loaded = generations_.find(id);
    if (!request.tries_checks || loaded == nullptr) return done(std::string());
    setBusy(id, nullptr);
    tryChecks(*loaded, after,
              [=, this](const Result<std::string>& tried) { endBusy(id, [&] { done(tried); }); });
  });
}

void Renderings::check(const protocol::GenerationSpec& spec, Driver::Files files,
                       ReplyTo<void> done) {
  if (!spec.check) return done({});
  const auto id = GenerationId::of(spec);
  const auto on_checked = [id, done](const Result<void>& checked) {
    if (checked) return done({});
    done(fail(Code::kRefused, "{}: the check rejected the new config: {}", instanceName(id.ref),
              checked.error().message));
  };
  auto command =
      platform_.driver.startCheck(spec, files, afterCommand(spec, *spec.check, on_checked));
  if (!command) return done(fail(command.error()));
  setBusy(id, std::move(*command));
}

// Can be repeated.
Result<GenerationRecord*> Renderings::writeAllocated(const protocol::PrepareRequest& request) {
  const protocol::GenerationSpec& spec = request.spec;
  const protocol::InstanceRef ref{spec.service, spec.index};
  CCTL_CHECK(checkSpec(spec));
  CCTL_CHECK(checkToken(platform_, ref.service, request.caller));
  CCTL_TRY(InstanceRecord * record, generations_.instance(ref));
  GenerationRecord* generation = record->find(spec.generation);
  if (!generation)
    return fail(Code::kNotFound, "generation {} of {} was not allocated", spec.generation,
                instanceName(ref));
  if (generation->ports != spec.ports)
    return fail(Code::kBadInput, "generation {} of {} was allocated other ports", spec.generation,
                instanceName(ref));
  CCTL_CHECK(storage_.writeFiles(spec));
  generation->links = forwardedLinks(spec);
  storage_.touch();
  return generation;
}

void Renderings::prepare(const protocol::PrepareRequest& request, ReplyTo<protocol::Empty> done) {
  const protocol::GenerationSpec& spec = request.spec;
  const protocol::InstanceRef ref{spec.service, spec.index};
  if (deferWhileBusy({ref, spec.generation}, [=, this] { prepare(request, done); })) return;
  const auto finish = [=, this](Result<GenerationRecord*> generation) {
    if (!generation) {
      generation.error().message = redact(generation.error().message, request.spec.secrets);
      return done(refuseStart(storage_, ref, request.caller, generation.error()));
    }
    (*generation)->prepared = true;
    storage_.touch();
    answerDurably(storage_, done, protocol::Empty{});
  };
  const auto written = writeAllocated(request);
  if (!written || !spec.check || (*written)->prepared) return finish(written);
  check(spec, Driver::Files::kInPlace, [=, this](const Result<void>& checked) {
    if (checked) return finish(writeAllocated(request));
    storage_.discard(GenerationId::of(request.spec));
    finish(fail(checked.error()));
  });
}

// The generation's rendering as it is now.
Result<protocol::GenerationSpec> Renderings::renderingFor(
    const protocol::ReconfigureRequest& request) {
  CCTL_CHECK(checkToken(platform_, request.spec.service, request.caller));
  CCTL_TRY(const GenerationId id, generations_.resolve(GenerationId::of(request.spec)));
  return storage_.readSpec(id);
}

Result<void> Renderings::putInForce(const protocol::GenerationSpec& spec) {
  CCTL_CHECK(storage_.rewriteFiles(spec));
  const auto id = GenerationId::of(spec);
  if (auto links = forwardedLinks(spec); links != storage_.find(id)->links) {
    storage_.find(id)->links = std::move(links);
    storage_.touch();
  }
  if (Generation* loaded = generations_.find(id)) loaded->rerender(spec);
  return {};
}

void Renderings::rewrite(protocol::ReconfigureRequest request,
                         ReplyTo<protocol::GenerationSpec> done) {
  const auto before = renderingFor(request);
  if (!before) return done(before);
  const auto id = GenerationId::of(*before);
  request.spec.generation = id.generation;
  if (deferWhileBusy(id, [=, this] { rewrite(request, done); })) return;
  const protocol::GenerationSpec after = protocol::reconfigured(*before, request.spec);
  if (const auto valid = checkSpec(after); !valid) return done(fail(valid.error()));
  checkAndTry(request, after, [=, this](const Result<std::string>& checked) {
    if (!checked) {
      storage_.journal(
          eventAbout(id, protocol::EventKind::kRefused, checked.error().message, request.caller));
      return done(fail(checked.error()));
    }
    // The lock may have been taken over during the check, or the instance removed.
    if (const auto still = renderingFor(request); !still) return done(still);
    std::optional<ProcessRecord>& process = storage_.find(id)->process;
    if (process && (request.tries_checks || after.ready != before->ready) &&
        std::exchange(process->postponed, *checked) != *checked)
      storage_.touch();
    if (const auto written = putInForce(after); !written) return done(fail(written.error()));
    journalRequest(storage_, id, request.caller, "reconfigure");
    done(before);
  });
}

// A process that is not running reads the files when it starts, and so does the next run of a job.
void Renderings::reload(const GenerationId& id, int default_signal, ReplyTo<void> done) {
  const Generation* target = generations_.find(id);
  if (!target || !target->runsProgram() || target->spec().schedule || target->state().isEnding())
    return done({});
  const protocol::GenerationSpec& spec = target->spec();
  if (!spec.reload) {
    target->tree().signalMain(spec.reload_signal != 0 ? spec.reload_signal : default_signal);
    return done({});
  }
  const auto on_reloaded = [=, this](const Result<void>& reloaded) {
    if (reloaded) return done({});
    const Error error = reloaded.error().context("the reload failed");
    storage_.journal(eventAbout(id, protocol::EventKind::kFailed, error.message));
    done(fail(error.context(instanceName(id.ref))));
  };
  const auto start = target->tree().planInside(Purpose::kReload, spec.reload->argv);
  if (!start)
    return on_reloaded(fail(Code::kFailed, "{}", redact(start.error().message, spec.secrets)));
  setBusy(id, (*start)(spec.reload->timeout, afterCommand(spec, *spec.reload, on_reloaded)));
}

void Renderings::preStop(const protocol::PreStopRequest& request, const std::weak_ptr<void>& asker,
                         ReplyTo<protocol::Empty> done) {
  const GenerationId id{request.instance, request.generation};
  if (asker.expired() || deferWhileBusy(id, [=, this] { preStop(request, asker, done); })) return;
  if (const auto fenced = checkToken(platform_, id.ref.service, request.caller); !fenced)
    return done(fail(fenced.error()));
  const Generation* target = generations_.find(id);
  if (!hasPreStopToRun(target)) return done(protocol::Empty{});
  journalRequest(storage_, id, request.caller, "pre_stop");
  auto hook = startPreStop(platform_, *target, [=, this](const Result<void>& ran) {
    endBusy(id, [&] { done(ran.transform([] { return protocol::Empty{}; })); });
  });
  if (!hook) return done(fail(hook.error()));
  setBusy(id, std::move(*hook));
  endBusyWithout(id, asker);
}

// Ends the hook once `asker` is gone: an interrupted command will not stop the instance.
void Renderings::endBusyWithout(const GenerationId& id, const std::weak_ptr<void>& asker) {
  constexpr Millis kCheckEvery{250};
  busy_.at(id).asker_check = platform_.loop.after(kCheckEvery, [this, id, asker] {
    if (!asker.expired()) return endBusyWithout(id, asker);
    platform_.loop.atTurnEnd([this, id, command = busy_.at(id).command.get()] {
      if (busy_.contains(id) && busy_.at(id).command.get() == command) endBusy(id, [] {});
    });
  });
}

// After a failed reload the process still uses the previous rendering. It is restored, so that the
// next command sees that the generation is out of date.
void Renderings::reconfigure(const protocol::ReconfigureRequest& request,
                             ReplyTo<protocol::ReconfigureReply> done) {
  rewrite(request, [=, this](const Result<protocol::GenerationSpec>& before) {
    if (!before) return done(fail(before.error()));
    const auto id = GenerationId::of(*before);
    protocol::ReconfigureReply reply;
    if (const auto& process = storage_.find(id)->process; process && request.tries_checks)
      reply.postponed = process->postponed;
    if (request.signal <= 0) return done(reply);
    reload(id, request.signal, [=, this](const Result<void>& reloaded) {
      if (reloaded) return done(reply);
      Error error = reloaded.error();
      if (generations_.find(id))
        if (const auto restored = putInForce(*before); !restored)
          error.message += "\ncannot restore the previous config: " + restored.error().message;
      done(fail(error));
    });
  });
}

}  // namespace cctl::shim
