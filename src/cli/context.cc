#include "cli/context.h"

#include <fcntl.h>
#include <malloc.h>
#include <poll.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <iostream>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "base/typed_time.h"
#include "cli/exit_codes.h"
#include "cli/terminal/live.h"
#include "cli/terminal/output.h"
#include "model/parse/disk_files.h"
#include "model/parse/load.h"
#include "ops/etcd/etcd_cluster.h"
#include "ops/fleet/kept_sessions.h"
#include "ops/queries/outages.h"
#include "ops/rendering/stand_ins.h"
#include "ops/state/cluster_release.h"
#include "ops/teams/team_services.h"
#include "serve/api/authenticator.h"
#include "serve/api/command_runner.h"
#include "transport/ssh_config.h"

namespace cctl::cli {
namespace {

bool wantsColour(const std::string& setting) {
  if (setting == "always") return true;
  if (setting == "never" || ::getenv("NO_COLOR") != nullptr) return false;
  return ::isatty(STDERR_FILENO) != 0 && ::isatty(STDOUT_FILENO) != 0;
}

Verbosity verbosityOf(const Globals& globals) {
  if (globals.quiet) return Verbosity::kQuiet;
  return globals.verbose > 0 ? Verbosity::kVerbose : Verbosity::kNormal;
}

// One line; nullopt when nothing was typed, or `cancel` was set.
std::optional<std::string> readLine(int terminal, const CancelToken& cancel) {
  std::string line;
  while (line.empty() || line.back() != '\n') {
    std::array<pollfd, 2> fds = {pollfd{terminal, POLLIN, 0}, pollfd{cancel.fd(), POLLIN, 0}};
    if (::poll(fds.data(), fds.size(), -1) < 0 && errno != EINTR) return std::nullopt;
    if (cancel.cancelled()) return std::nullopt;
    if (fds[0].revents == 0) continue;
    std::array<char, 1024> typed;
    const ssize_t got = ::read(terminal, typed.data(), typed.size());
    if (got <= 0) break;
    line.append(typed.data(), static_cast<size_t>(got));
  }
  while (!line.empty() && (line.back() == '\n' || line.back() == '\r')) line.pop_back();
  return line.empty() ? std::nullopt : std::optional(line);
}

// From the terminal itself, with echo off; nullopt when there is none or nothing was typed.
std::optional<std::string> askPassphrase(const std::string& key_file, const CancelToken& cancel) {
  const Fd terminal(::open("/dev/tty", O_RDWR | O_CLOEXEC));
  if (!terminal || LiveScreen::isUp()) return std::nullopt;
  std::optional<std::string> line;
  {
    const SilentInput silent(terminal.get());
    (void)writeAll(terminal.get(), fmt::format("Passphrase for {}: ", printableLine(key_file)));
    line = readLine(terminal.get(), cancel);
  }
  (void)writeAll(terminal.get(), "\n");
  return line;
}

}  // namespace

OutputFormat outputFormatNamed(const std::string& name) {
  if (name == "json") return OutputFormat::kJson;
  return name == "jsonl" ? OutputFormat::kJsonLines : OutputFormat::kText;
}

Context::Context(Globals globals, std::string typed, ops::ShimImage shim, CancelToken& cancel,
                 StepHook on_step, Backend* backend)
    : globals_(std::move(globals)),
      typed_(std::move(typed)),
      shim_(std::move(shim)),
      cancel_(cancel),
      on_step_(std::move(on_step)),
      backend_(backend),
      painter_(wantsColour(globals_.colour), !globals_.wide, globals_.columns),
      progress_(stderr,
                backend == nullptr && ::isatty(STDERR_FILENO) != 0 && ::isatty(STDOUT_FILENO) != 0,
                painter_, verbosityOf(globals_)) {
  progress_.setAdvice(advice_);
}

Result<const Inventory*> Context::inventory() {
  if (!inventory_ && backend_ != nullptr) inventory_ = backend_->inventory();
  if (inventory_) return inventory_.get();
  LoadedInventory loaded = loadInventory(DiskFiles(), globals_.inventory);
  // What is merely untidy is told by `validate`, not by every command.
  const bool has_rule = backend_ == nullptr || backend_->rules().ignores_broken_manifests;
  const bool usable = loaded.usable && (may_leave_out_ || uses_deployed_) && has_rule;
  if (!loaded.ok() && !usable) return fail(toError(loaded.problems));
  if (usable) tellLeftOut(loaded.problems);
  if (usable && uses_deployed_) loaded.usable = withStandIns(std::move(*loaded.usable));
  auto read = std::make_shared<Inventory>(std::move(usable ? *loaded.usable : *loaded.inventory));
  // The model knows no environment.
  const std::string home = ssh::homeDirectory();
  read->releases = ssh::expandTilde(read->releases, home);
  read->sign_off.allowed_signers = ssh::expandTilde(read->sign_off.allowed_signers, home);
  const bool needs_teams = includes_teams_ && !remote_ && !read->teams.empty();
  inventory_ = needs_teams ? withTeamServices(std::move(read)) : std::move(read);
  return inventory_.get();
}

void Context::doWithoutInventory() {
  if (globals_.inventory != Globals().inventory || exists(globals_.inventory + "/cluster.yaml"))
    return;
  auto only_store = std::make_shared<Inventory>();
  only_store->releases = "releases";
  inventory_ = std::move(only_store);
  lacks_inventory_ = true;
}

void Context::tellLeftOut(const std::vector<Problem>& problems) {
  const std::string all =
      problems.size() > 1 ? fmt::format(" for all {} problems", problems.size()) : "";
  progress_.warning(
      "", fmt::format("{}\n  going on {}; see `clusterctl validate`{}", problems.front().text(),
                      uses_deployed_ ? "with what is deployed, and sending the masters nothing"
                                     : "without the services that are not in order",
                      all));
}

std::unique_ptr<Context> Context::sideContext(std::shared_ptr<const Inventory> inventory) {
  auto side = std::make_unique<Context>(globals_, typed_, shim_, cancel_, StepHook(), backend_);
  side->inventory_ = std::move(inventory);
  side->heeds_limit_ = true;
  if (session_owner_ == nullptr) session_owner_ = this;
  side->session_owner_ = session_owner_;
  return side;
}

// A pool of hosts keeps the inventory that it began with, so these two need pools of their own.
Inventory Context::withStandIns(Inventory usable) {
  const auto reader = sideContext(std::make_shared<const Inventory>(usable));
  reader->onlyLook();
  usable.is_partial = true;
  const Result<ops::Operation*> operation = reader->operation();
  return operation ? ops::withDeployedStandIns(**operation) : usable;
}

// Without a quorum the command goes on, and treats those services as if they had no manifest.
std::shared_ptr<const Inventory> Context::withTeamServices(
    std::shared_ptr<const Inventory> written) {
  const auto reader = sideContext(written);
  reader->onlyLook();
  const auto whole = reader->operation().and_then(
      [](ops::Operation* operation) { return ops::readTeamServices(*operation); });
  if (!whole && !cancel_.cancelled())
    progress_.warning("", "the services of teams are unknown: " + whole.error().message);
  return whole && *whole ? *whole : std::move(written);
}

Result<std::vector<HostName>> Context::limitedHosts() {
  CCTL_TRY(const Inventory* inventory, this->inventory());
  heeds_limit_ = true;
  if (globals_.limit.empty()) return inventory->host_order;
  return selectHosts(*inventory, globals_.limit);
}

Result<void> Context::checkKnown(const ServiceName& service) {
  CCTL_TRY(const Inventory* inventory, this->inventory());
  if (inventory->hasService(service)) return {};
  CCTL_TRY(registry::Registers * registers, anyRegisters());
  // Without a quorum nobody can tell, and hosts may well run it.
  const auto desired = ops::readDesired(*registers, service);
  if (!desired || desired->revision != 0) return {};
  return inventory->service(service.str()).transform([](const Manifest*) {});
}

Result<Millis> Context::lockWait() const {
  auto wait = parseTypedDuration(globals_.lock_wait);
  if (!wait) return fail(Code::kUsage, "--lock-wait: {}", wait.error().message);
  return wait;
}

ssh::PassphrasePrompt Context::passphrasePrompt() {
  if (!::isatty(STDIN_FILENO)) return nullptr;
  return [this](const std::string& key_file) {
    progress_.pause(true);
    auto typed = askPassphrase(key_file, cancel_);
    progress_.pause(false);
    return typed;
  };
}

ssh::SshPolicy Context::sshPolicy() {
  ssh::SshPolicy policy;
  policy.accept_new = globals_.accept_new;
  policy.dry_run = globals_.dry_run;
  policy.passphrase_prompt = passphrasePrompt();
  policy.on_notice = [this](const std::string& notice) { progress_.step("", notice); };
  return policy;
}

void Context::closeKeptSessions() {
  if (kept_sessions_)
    kept_sessions_ = std::make_shared<ops::KeptSessions>(kept_sessions_->context());
}

Result<std::shared_ptr<ops::KeptSessions>> Context::keptSessions() {
  if (kept_sessions_) return kept_sessions_;
  CCTL_TRY(auto ssh_context, ssh::SshContext::create(sshPolicy()));
  return kept_sessions_ = std::make_shared<ops::KeptSessions>(std::move(ssh_context));
}

Result<void> Context::checkLimitIsUsed() const {
  if (!globals_.limit.empty() && !heeds_limit_)
    return fail(
        Code::kUsage,
        "--limit {} would not narrow this command, and nothing was done; say what it is for "
        "by its arguments, such as SERVICE/INDEX, HOSTS or --host",
        globals_.limit);
  return {};
}

Result<ops::HostPool*> Context::hosts() {
  if (backend_ == nullptr) return fleet();
  if (backend_hosts_) return backend_hosts_.get();
  CCTL_CHECK(checkLimitIsUsed());
  CCTL_TRY(const Inventory* inventory, this->inventory());
  CCTL_TRY(backend_hosts_,
           backend_->hosts(*inventory, progress_, &cancel_, globals_.dry_run || only_looks_));
  return backend_hosts_.get();
}

Result<ops::Fleet*> Context::fleet(bool force_bootstrap) {
  if (fleet_) return fleet_.get();
  if (backend_ != nullptr)
    return fail(Code::kUsage, "this command needs its own SSH sessions; run it from a shell");
  CCTL_CHECK(checkLimitIsUsed());
  CCTL_TRY(const Inventory* inventory, this->inventory());
  if (!inventory->team.empty())
    return fail(Code::kUsage,
                "{} is a team's inventory, which works only through a master; set "
                "CLUSTERCTL_SERVER and CLUSTERCTL_TOKEN",
                globals_.inventory);
  ops::FleetOptions options;
  options.forks = static_cast<size_t>(globals_.forks);
  options.shim = shim_;
  options.policy = sshPolicy();
  if (session_owner_ != nullptr) {
    CCTL_TRY(options.kept, session_owner_->keptSessions());
  }
  options.force_bootstrap = force_bootstrap;
  options.upgrades_cluster = upgrades_cluster_;
  options.dry_run = globals_.dry_run || only_looks_;
  // The hosts' threads mostly wait. With an arena each, they would all keep freed transfer buffers.
  ::mallopt(M_ARENA_MAX, 2);
  CCTL_TRY(fleet_, ops::Fleet::create(*inventory, std::move(options), progress_, &cancel_));
  return fleet_.get();
}

Result<registry::QuorumRegisters*> Context::registers() {
  if (registers_) return registers_.get();
  CCTL_TRY(ops::Fleet * fleet, this->fleet());
  if (fleet->inventory().registry_engine == RegistryEngine::kEtcd)
    return fail(Code::kUsage, "the registry is in etcd; manage its members with 'etcdctl member'");
  acceptors_ = std::make_unique<ops::FleetAcceptors>(*fleet);
  registry::QuorumOptions options = ops::quorumOptionsOf(fleet->inventory());
  options.founds_anew = founds_anew_;
  registers_ = std::make_unique<registry::QuorumRegisters>(*acceptors_, std::move(options));
  fleet->skipKnownDown([this] { return ops::findKnownDown(*registers_); });
  return registers_.get();
}

Result<ops::EtcdRegisters*> Context::etcdRegisters() {
  if (etcd_registers_) return etcd_registers_.get();
  CCTL_TRY(ops::Fleet * fleet, this->fleet());
  acceptors_ = std::make_unique<ops::FleetAcceptors>(*fleet);
  registry::QuorumOptions options = ops::quorumOptionsOf(fleet->inventory());
  options.founds_anew = founds_anew_;
  etcd_registers_ = ops::openEtcdRegisters(ops::etcdOptionsOf(fleet->inventory(), &cancel_),
                                           *acceptors_, std::move(options));
  fleet->skipKnownDown([this] { return ops::findKnownDown(*etcd_registers_); });
  return etcd_registers_.get();
}

Result<registry::Registers*> Context::anyRegisters() {
  if (backend_ == nullptr) {
    CCTL_TRY(const ops::Fleet* fleet, this->fleet());
    if (fleet->inventory().registry_engine == RegistryEngine::kEtcd) return etcdRegisters();
    return registers();
  }
  CCTL_CHECK(hosts());
  return &backend_->registers();
}

bool Context::hasLimitedToken() const {
  const serve::Principal* reader = inMaster() ? backend_->reader() : nullptr;
  return reader != nullptr && reader->isLimitedToServices();
}

void Context::allowDegraded(bool allows) {
  allows_degraded_ = allows;
  if (operation_) operation_->allows_degraded = allows;
}

void Context::allowOvercommit(bool allows) {
  allows_overcommit_ = allows;
  if (operation_) operation_->allows_overcommit = allows;
}

Result<ops::Operation*> Context::operation() {
  if (operation_) return operation_.get();
  CCTL_TRY(ops::HostPool * pool, hosts());
  CCTL_TRY(registry::Registers * unfenced, anyRegisters());
  if (backend_ == nullptr) {
    release_gate_ = std::make_unique<ops::ReleaseGate>(*unfenced, upgrades_cluster_);
    unfenced = release_gate_.get();
  }
  fenced_registers_ = std::make_unique<ops::FencedRegisters>(*unfenced);
  operation_.reset(new ops::Operation{
      *pool, *fenced_registers_, progress_, &cancel_,
      backend_ != nullptr ? backend_->identity() : ops::currentIdentity(), typed_, on_step_});
  operation_->allows_degraded = allows_degraded_;
  operation_->allows_overcommit = allows_overcommit_;
  operation_->secrets.runs_sources = !inMaster();
  if (inMaster()) operation_->on_locked = [this] { return backend_->onLocked(*operation_); };
  if (inMaster() && backend_->call() != nullptr)
    operation_->interrupted_by = backend_->call()->interrupted_by;
  if (backend_ != nullptr) backend_->prepare(*operation_);
  if (backend_ == nullptr)
    operation_->secrets.on_prompt = [this](bool begins) { progress_.pause(begins); };
  return operation_.get();
}

int Context::exitCodeFor(int code) const {
  const bool is_unclean = operation_ && !operation_->unclean_stops->all().empty();
  return code == kExitOk && is_unclean ? kExitFailed : code;
}

Result<ops::Operation*> Context::operationOnInventory() {
  CCTL_TRY(ops::Operation * made, operation());
  made->confirm_sign_off = [this](const std::string& question) {
    return confirm(question).has_value();
  };
  return made;
}

Result<void> Context::confirm(const std::string& question) { return ask(question, STDIN_FILENO); }

Result<void> Context::confirmBesideInput(const std::string& question) {
  return ask(question, Fd(::open("/dev/tty", O_RDONLY | O_CLOEXEC)).get());
}

Result<void> Context::ask(const std::string& question, int terminal) {
  if (globals_.yes) return {};
  if (!::isatty(terminal) || !::isatty(STDERR_FILENO))
    return fail(Code::kUsage, "{} There is no terminal to ask on: say yes with -y", question);
  progress_.finish();
  tell(stderr, printable(question) + " [y/N] ");
  const std::string answer = readLine(terminal, cancel_).value_or("");
  if (answer == "y" || answer == "Y" || answer == "yes") return {};
  return fail(Code::kCancelled, "nothing was changed");
}

void Context::print(std::string text) {
  if (!json()) text = advice_.in(std::move(text), advice_in_);
  progress_.finish();
  if (output_)
    output_(text);
  else if (json())
    putResult(jsonWithoutC1(text));
  else if (::isatty(STDOUT_FILENO) != 0)
    putResult(withoutC1(text));
  else  // a file or a pipe gets generated configs byte for byte
    putResult(text);
}

void Context::printJson(const Json& plain) {
  Json result = advice_in_ == AdviceIn::kAnything ? advice_.inJson(plain) : plain;
  if (exitCodeFor(kExitOk) != kExitOk && result.contains("exit")) {
    if (result["exit"] == kExitOk) result["exit"] = kExitFailed;
    for (const auto& [where, problem] : operation_->unclean_stops->all())
      result["unclean_stops"].push_back(
          {{"instance", where.instance.text()}, {"host", where.host.str()}, {"problem", problem}});
  }
  if (collect_) return collect_(result);
  if (globals_.output == OutputFormat::kJsonLines) return printJsonLine(result);
  print(dumpJsonPretty(result) + "\n");
}

void Context::printJsonLine(const Json& object) { print(dumpJson(object) + "\n"); }

void Context::printEither(const Json& result, const std::string& text) {
  if (json())
    printJson(result);
  else
    print(text);
}

void Context::printDryRun(const std::string& what) {
  printEither({{"format", 1}, {"dry_run", true}, {"would", what}}, fmt::format("would {}\n", what));
}

}  // namespace cctl::cli
