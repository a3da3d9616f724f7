// serve
#include <malloc.h>

#include <CLI/CLI.hpp>
#include <algorithm>

#include "cli/command.h"
#include "cli/commands/serve_install.h"
#include "cli/exit_codes.h"
#include "cli/master_commands.h"
#include "cli/terminal/escape.h"
#include "cli/terminal/output.h"
#include "ops/artifacts/pack_writer.h"
#include "serve/alerts/alert_sender.h"
#include "serve/api/api_server.h"
#include "serve/core/inventory_watcher.h"
#include "serve/core/member_monitor.h"
#include "serve/core/outage_record.h"
#include "serve/install/installed_agent.h"
#include "serve/master/master.h"
#include "transport/ssh_config.h"

namespace cctl::cli {
namespace {

constexpr Millis kPollInventory{500};

struct ServeOptions {
  serve::ApiOptions api{""};
  std::string name;
  bool install = false;
  bool uninstall = false;
  bool skip_unreachable = false;
  // Only `--install` and `alerts test` pass these, to the binary on a master's host.
  std::string release_dir;
  std::string tls_digest;
  bool show_key = false;
  std::string try_bundle;
  std::string test_alerts;
  std::string agent_config;  // only the manifest of clusterctl-consul passes it
};

// Options win over `serve` in cluster.yaml.
serve::ApiOptions apiOptionsOf(serve::ApiOptions options, const ServeSettings& settings) {
  if (options.listen.empty()) options.listen = settings.listen.text();
  if (settings.tls && options.tls_certificate.empty() && options.tls_key.empty()) {
    options.tls_certificate = ssh::expandTilde(settings.tls->cert, ssh::homeDirectory());
    options.tls_key = ssh::expandTilde(settings.tls->key, ssh::homeDirectory());
  }
  options.behind_proxy = options.behind_proxy || settings.behind_proxy;
  if (options.allowed_hosts.empty()) options.allowed_hosts = settings.allowed_hosts;
  return options;
}

void logMasterLine(const std::string& line) {
  std::string one_line = line;
  std::replace(one_line.begin(), one_line.end(), '\n', ' ');
  tell(stderr,
       fmt::format("{} {}\n", formatTimeFixed(SystemClock().wall()), printableLine(one_line)));
}

Result<std::shared_ptr<const Inventory>> loadMasterInventory(Context& context) {
  Context fresh(context.globals(), context.typed(), context.shim(), context.cancel());
  CCTL_TRY(const Inventory* inventory, fresh.inventory());
  return std::make_shared<const Inventory>(*inventory);
}

// Until the master is told to stop.
void followInventory(Context& context, serve::Master& master) {
  serve::InventoryWatcher watcher(master.model().inventory(),
                                  [&] { return loadMasterInventory(context); });
  while (ops::systemRuntime().sleep(kPollInventory, &context.cancel())) {
    auto changed = watcher.poll();
    if (!changed) continue;
    const std::string cluster = master.model().inventory()->cluster;
    if (*changed && (**changed)->cluster != cluster)
      changed = fail(Code::kBadInput, "it names another cluster than {}", cluster);
    if (*changed) {
      master.setInventory(**changed);
      master.log("reloaded the inventory");
      continue;
    }
    const std::string& problem = changed->error().message;
    master.model().updateMaster([&](serve::MasterView& view) { view.inventory_problem = problem; });
    master.log("keeping the last valid inventory, because the new one is invalid: " + problem);
  }
}

// Runs a master and its API until `attend` returns.
Result<int> serveUntilDone(
    Context& context, const std::shared_ptr<const Inventory>& inventory, ssh::SshPolicy policy,
    const serve::ApiOptions& api_options, const std::string& name,
    const std::function<Result<void>(serve::Master&, serve::ApiServer&)>& attend) {
  // With an arena each, the threads would all keep the memory of a large release's file list.
  ::mallopt(M_ARENA_MAX, 2);
  ::mallopt(M_MMAP_THRESHOLD, 1 << 20);
  policy.on_notice = logMasterLine;
  ops::limitPackThreads(1);  // each takes memory from the services of its host
  const std::unique_ptr<serve::Dialer> dialer = serve::makeSshDialer(std::move(policy));
  const auto master = serve::Master::start(inventory, *dialer, {name, logMasterLine});
  serve::AlertSender alerts(*master);
  serve::OutageRecorder outages(*master);
  const serve::MemberMonitor members(*master);
  MasterCommands runner(*master, context.shim());
  CCTL_TRY(const auto api, serve::ApiServer::start(*master, runner, api_options));
  logMasterLine("listening on " + api->url());
  CCTL_CHECK(attend(*master, *api));
  logMasterLine("stopping");
  outages.finish();
  master->resign();
  return kExitOk;
}

std::string masterName(const ServeOptions& options) {
  return options.name.empty() ? ops::currentIdentity().machine : options.name;
}

Result<int> runMaster(Context& context, const ServeOptions& options) {
  CCTL_TRY(const std::shared_ptr<const Inventory> inventory, loadMasterInventory(context));
  const serve::ApiOptions api_options = apiOptionsOf(options.api, inventory->serve);
  CCTL_CHECK(serve::checkApiOptions(api_options));
  if (context.globals().dry_run) {
    context.printDryRun(fmt::format("run a master for {}, listening on {}", inventory->cluster,
                                    api_options.listen));
    return kExitOk;
  }
  ssh::SshPolicy policy;
  policy.accept_new = context.globals().accept_new;
  policy.passphrase_prompt = context.passphrasePrompt();
  return serveUntilDone(context, inventory, std::move(policy), api_options, masterName(options),
                        [&](serve::Master& master, serve::ApiServer& api) -> Result<void> {
                          logMasterLine("log in at " + api.newLoginLink());
                          followInventory(context, master);
                          return {};
                        });
}

// It prints no login link, because everybody who may read logs could use it.
Result<int> runInstalledMaster(Context& context, const ServeOptions& options) {
  CCTL_TRY(serve::InstalledMaster installed, serve::InstalledMaster::at(options.release_dir));
  if (options.show_key) return showMasterKey(context, installed);
  if (!options.try_bundle.empty()) return tryMasterBundle(context, installed, options.try_bundle);
  if (!options.test_alerts.empty())
    return testMasterAlerts(context, installed, options.test_alerts);
  CCTL_TRY(const std::shared_ptr<const Inventory> inventory, installed.load());
  serve::ApiOptions api_options = options.api;
  api_options.owns_store = true;
  if (!options.tls_digest.empty()) {
    api_options.tls_certificate = installed.bundledFile(ops::kBundledTlsCert);
    api_options.tls_key = installed.bundledFile(ops::kBundledTlsKey);
  }
  const std::string name = masterName(options);
  return serveUntilDone(context, inventory, serve::InstalledMaster::sshPolicy(), api_options, name,
                        [&](serve::Master& master, serve::ApiServer&) -> Result<void> {
                          CCTL_CHECK(installed.notifyReady());
                          installed.follow(master, HostName(name), context.cancel());
                          return {};
                        });
}

Result<int> runServe(Context& context, const ServeOptions& options) {
  if (!context.globals().limit.empty())
    return fail(Code::kUsage, "a master watches all hosts; leave --limit out");
  if (options.install) return runInstallMasters(context, options.skip_unreachable);
  if (options.uninstall) return runUninstallMasters(context, options.skip_unreachable);
  if (options.skip_unreachable)
    return fail(Code::kUsage, "--skip-unreachable needs --install or --uninstall");
  if (!options.agent_config.empty())
    return serve::runInstalledAgent(options.release_dir, options.agent_config, logMasterLine,
                                    context.cancel())
        .transform([]() -> int { return kExitOk; });
  return options.release_dir.empty() ? runMaster(context, options)
                                     : runInstalledMaster(context, options);
}

Run defineServe(CLI::App& app) {
  auto options = std::make_shared<ServeOptions>();
  app.add_option("--listen", options->api.listen);
  app.add_option("--name", options->name);
  app.add_option("--tls-cert", options->api.tls_certificate);
  app.add_option("--tls-key", options->api.tls_key);
  app.add_flag("--behind-proxy", options->api.behind_proxy);
  app.add_option("--allow-host", options->api.allowed_hosts);
  CLI::Option* const installed = app.add_option("--installed", options->release_dir);
  // Installed masters take their settings from cluster.yaml.
  const std::vector<CLI::Option*> of_one_master =
      app.get_options([&](CLI::Option* option) { return option != app.get_help_ptr(); });
  CLI::Option* const install = app.add_flag("--install", options->install);
  CLI::Option* const uninstall = app.add_flag("--uninstall", options->uninstall)->excludes(install);
  for (CLI::Option* option : of_one_master) option->excludes(install)->excludes(uninstall);
  app.add_flag("--skip-unreachable", options->skip_unreachable);
  app.add_option("--installed-tls", options->tls_digest)->needs(installed);
  app.add_flag("--show-key", options->show_key)->needs(installed);
  app.add_option("--try-bundle", options->try_bundle)->needs(installed);
  app.add_option("--test-alerts", options->test_alerts)->needs(installed);
  app.add_option("--consul-agent", options->agent_config)->needs(installed);
  return [options](Context& context) { return runServe(context, *options); };
}

}  // namespace

std::vector<Command> serveCommands() {
  return {{"serve",
           "Run a master that detects failures, fails over and alerts",
           "Masters",
           defineServe,
           {}}};
}

}  // namespace cctl::cli
