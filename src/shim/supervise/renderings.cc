// The members of Supervisor that check, replace and reload a generation's rendered files.
//
// A generation runs one `check` or `reload` command at a time. Requests for it wait meanwhile, so
// that renderings take effect in the order of their arrival.
#include <utility>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/releases/generation_files.h"
#include "shim/supervise/job_plan.h"
#include "shim/supervise/launch.h"
#include "shim/supervise/redaction.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

std::string instanceLabel(const protocol::InstanceRef& ref) {
  return fmt::format("{}/{}", ref.service, ref.index);
}

std::string directoryOfSpec(const std::string& root, const protocol::GenerationSpec& spec) {
  return paths::generationDir(root, spec.service, spec.index,
                              static_cast<uint64_t>(spec.generation));
}

std::string withPathReplaced(std::string text, const std::string& from, const std::string& to) {
  for (size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
    text.replace(at, from.size(), to);
  return text;
}

// The rendering as it would be if its conf directory were `to`.
protocol::GenerationSpec withConfDir(protocol::GenerationSpec spec, const std::string& from,
                                     const std::string& to) {
  const auto replace = [&](std::string& text) { text = withPathReplaced(text, from, to); };
  for (std::string& word : spec.check->argv) replace(word);
  for (auto& [name, value] : spec.env) replace(value);
  for (protocol::ConfigFile& file : spec.config) replace(file.content);
  replace(spec.workdir);
  return spec;
}

protocol::GenerationSpec reconfigured(protocol::GenerationSpec spec,
                                      const protocol::ReconfigureRequest& request) {
  spec.argv = request.argv;
  spec.env = request.env;
  spec.config = request.config;
  spec.secrets = request.secrets;
  spec.needs = request.needs;
  if (request.reload) spec.reload = request.reload;
  if (request.check) spec.check = request.check;
  if (request.pre_start) spec.pre_start = request.pre_start;
  if (!request.spec_digest.empty()) spec.spec_digest = request.spec_digest;
  if (!request.facts.empty()) spec.facts = request.facts;
  if (request.private_files) spec.private_files = true;
  return spec;
}

Error checkRejection(const protocol::InstanceRef& ref, const std::string& why) {
  return {Code::kRefused,
          fmt::format("{}: the check rejected the new config: {}", instanceLabel(ref), why)};
}

}  // namespace

// ---- commands ----------------------------------------------------------------------------------

bool Supervisor::deferWhileBusy(const Key& key, std::function<void()> retry) {
  const auto found = commands_.find(key);
  if (found == commands_.end()) return false;
  found->second.deferred.push_back(std::move(retry));
  return true;
}

// The generation may be gone by the time `done` is called.
void Supervisor::runCommand(const protocol::GenerationSpec& spec,
                            const protocol::TimedCommand& command, int main_pid, Done<void> done) {
  const Key key{{spec.service, spec.index}, spec.generation};
  commands_[key].command = std::make_unique<GenerationCommand>(
      host_, spec, command, main_pid,
      [this, key, on_done = std::move(done)](const Result<void>& result) {
        const auto ended = commands_.extract(key);
        on_done(result);
        for (const auto& retry : ended.mapped().deferred) retry();
      });
}

// ---- prepare -----------------------------------------------------------------------------------

// Can be repeated.
Result<GenerationRecord*> Supervisor::writeAllocated(const protocol::PrepareRequest& request) {
  const protocol::GenerationSpec& spec = request.spec;
  const protocol::InstanceRef ref{spec.service, spec.index};
  CCTL_CHECK(checkSpec(spec));
  CCTL_CHECK(fence(ref.service, request.caller));
  CCTL_TRY(InstanceRecord * record, instance(ref));
  GenerationRecord* generation = record->find(spec.generation);
  if (!generation)
    return fail(Code::kNotFound, "generation {} of {} was not allocated", spec.generation,
                instanceLabel(ref));
  if (generation->ports != spec.ports)
    return fail(Code::kBadInput, "generation {} of {} was allocated other ports", spec.generation,
                instanceLabel(ref));
  if (!spec.no_release) {
    const ReleaseManifest* release = host_.store.find(spec.service, spec.version);
    if (!release)
      return fail(Code::kNotFound, "{} {} is not installed on host {}", spec.service, spec.version,
                  host_.identity.host);
    if (release->digest != spec.release_digest)
      return fail(Code::kRefused, "{} {} is installed on host {} with digest {}, not {}",
                  spec.service, spec.version, host_.identity.host, release->digest.substr(0, 12),
                  spec.release_digest.substr(0, 12));
  }
  if (spec.schedule) CCTL_CHECK(checkSchedule(*spec.schedule));
  CCTL_CHECK(capabilitiesOf(spec));
  CCTL_CHECK(writeGeneration(host_.root, spec));
  generation->links = spec.links;
  host_.state.touch();
  return generation;
}

void Supervisor::prepare(const protocol::PrepareRequest& request, Done<protocol::Empty> done) {
  const protocol::GenerationSpec& spec = request.spec;
  const protocol::InstanceRef ref{spec.service, spec.index};
  if (deferWhileBusy({ref, spec.generation}, [=, this] { prepare(request, done); })) return;
  const auto finish = [=, this](Result<GenerationRecord*> generation) {
    if (!generation) {
      generation.error().message = redact(generation.error().message, request.spec.secrets);
      return done(refuseStart(ref, request.caller, generation.error()));
    }
    (*generation)->prepared = true;
    host_.state.touch();
    answerDurably(done, protocol::Empty{});
  };
  const auto written = writeAllocated(request);
  if (!written || !spec.check || (*written)->prepared) return finish(written);
  runCommand(spec, *spec.check, 0, [=, this](const Result<void>& checked) {
    if (checked) return finish(writeAllocated(request));
    discard(ref, directoryOfSpec(host_.root, request.spec));
    finish(fail(checkRejection(ref, checked.error().message)));
  });
}

// ---- reconfigure -------------------------------------------------------------------------------

// The generation's rendering as it is now.
Result<protocol::GenerationSpec> Supervisor::renderingFor(
    const protocol::ReconfigureRequest& request) {
  CCTL_CHECK(fence(request.instance.service, request.caller));
  return generation({request.instance, request.generation});
}

Result<void> Supervisor::putInForce(const protocol::GenerationSpec& spec) {
  CCTL_CHECK(rewriteConfig(host_.root, spec));
  if (ServiceProcess* running = findProcess({spec.service, spec.index}, spec.generation))
    running->rerender(spec);
  return {};
}

// The running process uses conf/, so the check gets a copy in which every mention of that directory
// names the copy instead.
void Supervisor::checkRendering(const protocol::GenerationSpec& spec, Done<void> done) {
  if (!spec.check) return done({});
  const protocol::InstanceRef ref{spec.service, spec.index};
  const std::string dir = directoryOfSpec(host_.root, spec);
  const std::string stage = paths::join(dir, "check");
  const std::string conf = paths::join(dir, "conf");
  const std::string staged_conf = paths::join(stage, "conf");
  const protocol::GenerationSpec staged = withConfDir(spec, conf, staged_conf);
  const auto written =
      removeTree(stage).and_then([&] { return writeGenerationFiles(stage, staged); });
  if (!written) return done(written);
  runCommand(staged, *staged.check, 0, [=](const Result<void>& checked) {
    [[maybe_unused]] const auto removed = removeTree(stage);  // or before the next check
    if (checked) return done({});
    done(fail(checkRejection(ref, withPathReplaced(checked.error().message, staged_conf, conf))));
  });
}

// Checks the new rendering and puts it in force. `done` gets the previous one.
void Supervisor::rewrite(protocol::ReconfigureRequest request,
                         Done<protocol::GenerationSpec> done) {
  const auto before = renderingFor(request);
  if (!before) return done(before);
  request.generation = before->generation;
  if (deferWhileBusy({request.instance, request.generation}, [=, this] { rewrite(request, done); }))
    return;
  const protocol::GenerationSpec after = reconfigured(*before, request);
  if (const auto valid = checkSpec(after); !valid) return done(fail(valid.error()));
  checkRendering(after, [=, this](const Result<void>& checked) {
    if (!checked) {
      note(protocol::EventKind::kRefused, request.instance, request.generation,
           checked.error().message, request.caller);
      return done(fail(checked.error()));
    }
    // The lock may have been taken over during the check, or the instance removed.
    if (const auto still = renderingFor(request); !still) return done(still);
    if (const auto written = putInForce(after); !written) return done(fail(written.error()));
    order(request.instance, request.generation, request.caller, "reconfigure");
    done(before);
  });
}

// A process that is not running reads the files when it starts, and so does the next run of a job.
void Supervisor::reload(const Key& key, int default_signal, Done<void> done) {
  ServiceProcess* target = findProcess(key.ref, key.generation);
  if (!target || !target->runsMainProcess() || target->spec().schedule ||
      target->state() == protocol::InstanceState::kStopping)
    return done({});
  const protocol::GenerationSpec& spec = target->spec();
  if (!spec.reload) {
    target->signal(spec.reload_signal != 0 ? spec.reload_signal : default_signal);
    return done({});
  }
  runCommand(spec, *spec.reload, target->pid(), [=, this](const Result<void>& reloaded) {
    if (reloaded) return done({});
    const Error error = reloaded.error().context("the reload failed");
    note(protocol::EventKind::kFailed, key.ref, key.generation, error.message);
    done(fail(error.context(instanceLabel(key.ref))));
  });
}

// After a failed reload the process still uses the previous rendering. It is restored, so that the
// next command sees that the generation is out of date.
void Supervisor::reconfigure(const protocol::ReconfigureRequest& request,
                             Done<protocol::Empty> done) {
  rewrite(request, [=, this](const Result<protocol::GenerationSpec>& before) {
    if (!before) return done(fail(before.error()));
    if (request.signal <= 0) return done(protocol::Empty{});
    const Key key{request.instance, before->generation};
    reload(key, request.signal, [=, this](const Result<void>& reloaded) {
      if (reloaded) return done(protocol::Empty{});
      Error error = reloaded.error();
      if (findProcess(key.ref, key.generation))
        if (const auto restored = putInForce(*before); !restored)
          error.message += "\ncannot restore the previous config: " + restored.error().message;
      done(fail(error));
    });
  });
}

}  // namespace cctl::shim
