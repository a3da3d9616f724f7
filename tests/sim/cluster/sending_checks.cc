#include "sim/cluster/sending_checks.h"

#include <algorithm>

#include "model/config/pinned_inputs.h"
#include "ops/masters/bundle_loading.h"
#include "ops/masters/checkout_push.h"
#include "sim/cluster/installed_bundle.h"

namespace cctl::opsim {
namespace {

bool hasUncommittedText(const FakeHost& host) {
  std::string text;
  for (const auto& hook : host.settings.hooks) text += hook.argv.front();
  for (const auto& [digest, spec] : host.specs) text += *spec;
  for (const auto& [key, stored] : host.secrets)
    for (const auto& [name, value] : stored.values) text += value;
  for (const auto& [ref, instance] : host.instances)
    if (const FakeGeneration* now = host.currentGeneration(ref))
      for (const auto& [name, value] : now->spec->env) text += value;
  return text.contains(kUncommittedText);
}

bool maySendWeb(const CommandLine& line) {
  const bool deploys = line.word(0) == "deploy" || line.word(0) == "apply";
  return (!line.has("--pipeline") || line.has("--settings")) &&
         (line.word(0) == "sync" || (deploys && (line.word(1) == "web" || line.word(1).empty())));
}

}  // namespace

void SendingChecks::makePipeline(Command& command, RunOptions& options) {
  options.newest_inventory = [this] { return loadInstalledBundle(cluster_, "").get(); };
  if (const auto current = loadInstalledBundle(cluster_, "")) options.inventory = current;
  command.run = [this, run = command.run](ops::Operation& operation) {
    operation.secrets.runs_sources = false;
    bool has_begun = cluster_.mutant.keeps_first_inventory;
    operation.on_locked = [&] {
      return std::exchange(has_begun, true) ? Result<void>()
                                            : ops::adoptCurrentInventory(operation);
    };
    return run(operation);
  };
}

void SendingChecks::placeInHistory(bool is_on_main, bool is_uncommitted, Command& command) {
  has_diverged_ |= !is_on_main;
  command.run = [=, this, run = command.run](ops::Operation& operation) {
    ops::GitCommit& own = operation.checkout->commit.value().value();
    own.uncommitted = is_uncommitted && !cluster_.mutant.hides_uncommitted;
    for (const std::string& commit : commits_) {
      operation.checkout->ancestors[commit] =
          is_on_main && main_commits_.contains(commit) && !cluster_.mutant.hides_ancestors;
      operation.checkout->is_behind[commit] = false;  // each checkout is the tip of a branch
    }
    commits_.insert(own.id);
    if (is_on_main) main_commits_.insert(own.id);
    Report report = run(operation);
    if (cluster_.mutant.sends_everything)
      ops::sendCheckoutOrWarn(operation, operation, ops::wholeCheckout());
    return report;
  };
}

std::string SendingChecks::inputsOfPipeline() {
  const auto bundled =
      cluster_.setup.masters == Masters::kInstalled ? loadInstalledBundle(cluster_, "") : nullptr;
  if (!bundled) return "";
  const Inventory seen = withPins(*bundled, ServiceName("web"));
  return seen.services.at(ServiceName("web")).source.canonical() + seen.vars.at("color").text();
}

void SendingChecks::checkPipeline() {
  for (const Endpoint& one : cluster_.world.endpoints("web"))
    if (const FakeGeneration* now = cluster_.world.answering(one);
        now != nullptr &&
        (now->spec->env.at("SETTING") != fmt::format("value{}", deployed_->setting) ||
         now->spec->env.at("COLOR") != fmt::format("color{}", deployed_->variable)))
      cluster_.reportOnce("pipeline", "it has undone an operator's change");
}

std::function<void(const Outcome&)> SendingChecks::begin(const CommandLine& line,
                                                         const Checkout& checkout, Command& command,
                                                         RunOptions& options) {
  const bool is_on_main = checkout == cluster_.checkout && !line.has("--colleague");
  if (line.has("--pipeline"))
    makePipeline(command, options);
  else
    placeInHistory(is_on_main, checkout.is_uncommitted, command);
  const bool sends_web = maySendWeb(line) || (line.word(0) == "rollback" && line.word(1) == "web");
  const bool was_alone = senders_ == 0;
  senders_ += sends_web ? 1 : 0;
  sends_ += sends_web ? 1 : 0;
  return [=, this, sends = sends_, inputs = inputsOfPipeline()](const Outcome& outcome) {
    senders_ -= sends_web ? 1 : 0;
    for (const auto& [name, host] : cluster_.world.hosts)
      if (checkout.is_uncommitted && hasUncommittedText(host))
        cluster_.reportOnce("uncommitted",
                            fmt::format("{} has sent an edit to {}", line.word(0), name));
    if (cluster_.registry_was_restored) return;
    if (!has_diverged_ && checkout == cluster_.checkout &&
        outcome.warned("lacks the change of cluster.yaml"))
      cluster_.reportOnce("revert", "the newest commit counts as outdated");
    const bool is_undisturbed = was_alone && sends == sends_;
    if (sends_web) {
      const bool is_known = is_undisturbed && outcome.done() && !outcome.warned("the masters keep");
      deployed_ = is_known && line.word(0) == "deploy" ? std::optional(checkout) : std::nullopt;
    } else if (is_undisturbed && inputs != inputsOfPipeline()) {
      cluster_.reportOnce("sending", line.word(0) + " has changed what a pipeline gets for web");
    }
    if (line.has("--pipeline") && outcome.done() && senders_ == 0 && sends == sends_ && deployed_)
      checkPipeline();
  };
}

}  // namespace cctl::opsim
