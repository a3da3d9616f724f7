// ping, bootstrap, unbootstrap, exec
#include <CLI/CLI.hpp>
#include <algorithm>
#include <future>
#include <nlohmann/json.hpp>
#include <set>

#include "base/typed_time.h"
#include "base/version.h"
#include "cli/command.h"
#include "cli/commands/host_contents.h"
#include "cli/commands/host_packages.h"
#include "cli/commands/serve_install.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "model/core/node_set.h"
#include "model/core/release_info.h"
#include "ops/artifacts/spare_specs.h"
#include "ops/commands/install_masters.h"
#include "ops/commands/withdraw.h"
#include "ops/core/audit_entry.h"
#include "ops/core/probe.h"
#include "ops/engine/change.h"
#include "ops/fleet/other_cluster.h"
#include "ops/fleet/shim_user.h"
#include "ops/ports/peers.h"
#include "transport/bootstrap.h"
#include "transport/fan_out.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

template <typename T>
int exitCodeOfAll(const std::map<HostName, Result<T>>& results) {
  ops::HostErrors errors;
  for (const auto& [host, result] : results)
    if (!result) errors.emplace(host, result.error());
  return errorsExitCode(errors);
}

// ---- ping ------------------------------------------------------------------------------------

Result<int> runPing(Context& context) {
  CCTL_TRY(const std::vector<HostName> hosts, context.limitedHosts());
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  fleet->begin(hosts, ops::Need::kSession);
  const auto results = fleet->awaitAll(hosts);
  Json list = Json::array();
  Table table({"HOST", "STATE", "TIME", "DETAIL"});
  std::string whole;  // what needs more than a line
  size_t reached = 0;
  for (const HostName& host : hosts) {
    const auto& result = results.at(host);
    reached += result ? 1 : 0;
    if (result) {
      const ssh::LinkInfo& info = (*result)->link->info();
      table.add({host.str(), "ok", humanDuration((*result)->took),
                 fmt::format("{}@{} port {} ({})", info.user, info.address, info.port,
                             (*result)->link->engineName())});
      list.push_back({{"host", host.str()},
                      {"reachable", true},
                      {"milliseconds", (*result)->took.count()},
                      {"user", info.user},
                      {"engine", (*result)->link->engineName()},
                      {"host_key", info.host_key_fingerprint}});
    } else {
      const std::string& why = result.error().message;
      const std::string first = why.substr(0, why.find('\n'));
      table.add({host.str(), "unreachable", "-", first}, Style::kBad);
      if (first != why) whole += printable(why) + "\n";
      list.push_back({{"host", host.str()}, {"reachable", false}, {"error", why}});
    }
  }
  if (context.json())
    context.printJson({{"format", 1}, {"hosts", list}});
  else
    context.print(table.text(context.painter()) + whole +
                  fmt::format("{} of {} reached\n", reached, counted(hosts.size(), "host")));
  return exitCodeOfAll(results);
}

Run definePing(CLI::App&) { return runPing; }

// ---- bootstrap -------------------------------------------------------------------------------

Result<std::vector<HostName>> hostsNamed(Context& context, const std::vector<std::string>& names) {
  if (names.empty()) return context.limitedHosts();
  CCTL_TRY(const Inventory* inventory, context.inventory());
  std::string expression;
  for (const std::string& name : names) expression += (expression.empty() ? "" : ",") + name;
  return selectHosts(*inventory, expression);
}

// What was done there, or would be.
std::string placingText(const ops::HostConnection& connection, bool dry_run, bool force) {
  if (!dry_run && !connection.mended.empty())
    return fmt::format("was there already; repaired: {}", connection.mended);
  if (!dry_run) return connection.placed ? "placed" : "was there already";
  if (connection.asleep) return "would be started";
  if (connection.bare) return "would be placed";
  if (ops::isOlderShim(connection.hello)) return "would be upgraded";
  if (force) return "would be reinstalled";
  const std::string& broken = connection.hello.link_problem;
  return broken.empty() ? "is there already" : "is there already; would be repaired: " + broken;
}

// One host after the other, until one fails. Returns what has become of each.
std::map<HostName, std::string> makeShimsRoot(
    ops::Fleet& fleet, std::map<HostName, Result<ops::HostConnection*>>& results, bool dry_run) {
  std::map<HostName, std::string> texts;
  std::optional<HostName> failed;
  for (const auto& [host, result] : results)
    if (!result) failed = host;
  for (auto& [host, result] : results) {
    if (!result || !fleet.lacksRoot(**result)) continue;
    texts[host] = fmt::format("{} as root; services without `user` still run as {}",
                              dry_run ? "would run" : "now runs", (*result)->hello.user);
    if (dry_run) continue;
    if (failed) {
      result = fail(Code::kFailed, "was left without root, because {} has failed", *failed);
    } else if (const Result<void> made = fleet.makeRoot(**result); !made) {
      result = fail(made.error());
      failed = host;
    }
  }
  return texts;
}

void withdrawSpecs(Context& context, ops::Fleet& fleet, const std::vector<HostName>& names) {
  const auto hosts = ops::connectedOf(fleet, names);
  const auto results =
      ops::forEachOf<std::vector<std::string>>(fleet, hosts, [&](const ops::HostConnection* host) {
        return ops::withdrawExposedSpecs(fleet, fleet.inventory(), *host);
      });
  for (size_t i = 0; i < hosts.size(); ++i)
    for (const std::string& warning :
         results[i] ? *results[i]
                    : std::vector{"its specs were not checked: " + results[i].error().message})
      context.progress().warning(hosts[i]->name.str(), warning);
}

// A host that is off can follow later. One that has failed keeps the cluster as it is.
Result<void> upgradeAfterShims(Context& context,
                               const std::map<HostName, Result<ops::HostConnection*>>& results) {
  std::vector<HostName> untold;
  bool has_registry = false;
  for (const auto& [name, host] : results) {
    if (!host && host.error().code != Code::kUnreachable) return {};
    if (host && (*host)->hello.cluster_release != kVersion) untold.push_back(name);
    has_registry |= host && (*host)->hello.membership.has_value();
  }
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (untold.empty() || (!has_registry && inventory->registry_engine != RegistryEngine::kEtcd))
    return {};
  return upgradeCluster(context, untold).transform_error([](const Error& error) {
    return error.context("the shims are in place, but the rest of the cluster may be older");
  });
}

Result<int> runBootstrap(Context& context, const std::vector<std::string>& names, bool force,
                         bool install_packages) {
  CCTL_TRY(const std::vector<HostName> hosts, hostsNamed(context, names));
  context.upgradeCluster();
  CCTL_TRY(ops::Fleet * fleet, context.fleet(force));
  const bool dry_run = context.globals().dry_run;
  if (!dry_run)
    context.progress().phase(fmt::format("placing the shim on {}", counted(hosts.size(), "host")));
  fleet->confirmMachines();
  fleet->begin(hosts, ops::Need::kPlaced);
  auto results = fleet->awaitAll(hosts);
  const auto made_root = makeShimsRoot(*fleet, results, dry_run);
  if (!made_root.empty())
    context.progress().warning(
        "",
        "with a root shim, backups over SFTP need root's SSH key, and a service with its own user "
        "must be able to pass through the directories above `root` (chmod o+x); see docs/hosts.md");
  if (!dry_run) withdrawSpecs(context, *fleet, hosts);
  CCTL_CHECK(providePackages(context, hosts, {}, install_packages));
  const Result<void> upgraded = hosts.size() == fleet->inventory().hosts.size()
                                    ? upgradeAfterShims(context, results)
                                    : Result<void>();
  if (const auto operation = context.operation(); operation && !dry_run)
    ops::pushPeers(**operation, hosts);
  Json list = Json::array();
  Table table({"HOST", "SHIM", "ROOT", "DETAIL"});
  size_t good = 0;
  for (const HostName& host : hosts) {
    const auto& result = results.at(host);
    if (result) {
      ++good;
      const ops::HostConnection& connection = **result;
      const std::string what =
          made_root.contains(host) ? made_root.at(host) : placingText(connection, dry_run, force);
      table.add(
          {host.str(), connection.bare ? "-" : connection.hello.version, connection.root, what});
      list.push_back({{"host", host.str()},
                      {"version", connection.hello.version},
                      {"root", connection.root},
                      {"placed", connection.placed},
                      {"detail", what},
                      {"advertise", connection.hello.advertise}});
    } else {
      table.add({host.str(), "-", "-", result.error().message}, Style::kBad);
      list.push_back({{"host", host.str()}, {"error", result.error().message}});
    }
  }
  if (context.json())
    context.printJson({{"format", 1}, {"hosts", list}});
  else
    context.print(table.text(context.painter()) +
                  (dry_run ? std::string("dry run, nothing was changed\n")
                           : fmt::format("{} of {} ready\n", good, counted(hosts.size(), "host"))));
  CCTL_CHECK(upgraded);
  return exitCodeOfAll(results);
}

Run defineBootstrap(CLI::App& app) {
  auto names = std::make_shared<std::vector<std::string>>();
  auto force = std::make_shared<bool>(false);
  app.add_option("HOST", *names);
  app.add_flag("--force", *force);
  auto install = std::make_shared<bool>(false);
  app.add_flag("--install-packages", *install);
  return [=](Context& context) { return runBootstrap(context, *names, *force, *install); };
}

// ---- unbootstrap -----------------------------------------------------------------------------

struct UnbootstrapOptions {
  std::string hosts;
  bool purge = false;
};

// nullopt: known only to its shim, which does not run.
using InstancesThere = std::optional<std::set<std::string>>;

Result<InstancesThere> instancesOn(Context& context, ops::Fleet& fleet, const HostName& host) {
  CCTL_TRY(ops::HostConnection * connection, fleet.await(host));
  if (connection->asleep) return std::nullopt;
  if (connection->bare) return fail(Code::kFailed, "{}: no shim is there", host);
  CCTL_TRY(const ops::HostReport report, ops::probeHostStatus(*connection, "", &context.cancel()));
  std::set<std::string> instances;
  for (const protocol::InstanceStatus& one : report.instances)
    instances.insert(fmt::format("{}/{}", one.service, one.index));
  return instances;
}

std::string whatGoes(const InstancesThere& instances) {
  if (!instances) return "the shim, which does not run, and all that it has";
  if (instances->empty()) return "the shim and no instance";
  return "the shim and " + foldNodeSet({instances->begin(), instances->end()});
}

void tellRegistryGoes(Context& context, const Inventory& inventory,
                      const std::vector<HostName>& hosts, bool purge) {
  const auto stays = [&](const HostName& host) {
    return std::find(hosts.begin(), hosts.end(), host) == hosts.end();
  };
  const std::vector<HostName>& members = inventory.registry_hosts;
  if (purge && std::none_of(members.begin(), members.end(), stays) &&
      std::any_of(inventory.host_order.begin(), inventory.host_order.end(), stays))
    context.progress().warning(
        "",
        "the whole registry goes: where services belong, their history and locks, for the hosts "
        "that stay, too; 'clusterctl registry members replace' moves it first");
}

// On what would be taken off. Without a quorum it is done all the same.
Result<void> checkNobodyIsAtWork(Context& context,
                                 const std::map<HostName, Result<InstancesThere>>& results) {
  std::set<ServiceName> services;
  for (const auto& [host, instances] : results)
    if (instances && *instances)
      for (const std::string& name : **instances) services.emplace(name.substr(0, name.rfind('/')));
  CCTL_TRY(const Millis lock_wait, context.lockWait());
  CCTL_TRY(ops::Operation * operation, context.operation());
  const auto unlocked = ops::checkUnlocked(*operation, services, lock_wait);
  if (!unlocked && unlocked.error().code == Code::kLocked) return fail(unlocked.error());
  return {};
}

// What would go from each host.
Result<int> describeUnbootstrap(Context& context, const std::vector<HostName>& hosts, bool purge) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  tellRegistryGoes(context, *inventory, hosts, purge);
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  fleet->begin(hosts, ops::Need::kShim);
  std::map<HostName, Result<InstancesThere>> results;
  Json list = Json::array();
  std::string text;
  for (const HostName& host : hosts) {
    const auto instances = instancesOn(context, *fleet, host);
    if (instances)
      text +=
          fmt::format("{}: {} would be removed{}\n", host, whatGoes(*instances),
                      purge ? fmt::format(", and {} deleted", (*fleet->await(host))->root) : "");
    else
      context.progress().onEvent({ops::OpEventKind::kFailure, "", instances.error().message, {}});
    list.push_back({{"host", host.str()},
                    {"instances", !instances   ? Json::array()
                                  : *instances ? Json(**instances)
                                               : Json()},
                    {"error", instances ? Json() : Json(instances.error().message)}});
    results.emplace(host, instances);
  }
  // Of a whole cluster that is deleted nothing stays that anybody could be at work on.
  if (!purge || hosts.size() < inventory->hosts.size())
    CCTL_CHECK(checkNobodyIsAtWork(context, results));
  if (context.json())
    context.printJson({{"format", 1}, {"dry_run", true}, {"hosts", list}});
  else
    context.print(text + "dry run, nothing was changed\n");
  return exitCodeOfAll(results);
}

// A host that can be reached, and what the shim there calls itself: empty where there is none.
struct Leaving {
  ops::HostConnection* connection = nullptr;
  std::string root;  // absolute
  std::string cluster, host;
  bool is_clone = false;  // `host` is another machine of the inventory, which must stay as it is
  bool needs_root = false;
};

Result<Leaving> lookAtLeaving(Context& context, ops::Fleet& fleet, const HostName& name) {
  Leaving leaving;
  CCTL_TRY(leaving.connection, fleet.await(name));
  CCTL_TRY(const ssh::HostProbe probe,
           ssh::probeHost(*leaving.connection->link, leaving.connection->root,
                          leaving.connection->linkInfo().sessionDeadline(ops::kRequestTimeout),
                          &context.cancel()));
  leaving.root = leaving.connection->root = probe.root;
  const ops::RootOwner owner = ops::ownerOfRoot(probe);
  leaving.cluster = owner.cluster;
  leaving.host = owner.host;
  leaving.is_clone = owner.may_be_copy && owner.host != name.str() &&
                     fleet.inventory().findHost(HostName(owner.host)) != nullptr;
  leaving.needs_root = probe.needs_root;
  return leaving;
}

// What people might not expect, before they are asked.
void tellWhatGoes(Context& context, const Inventory& inventory, const std::vector<HostName>& hosts,
                  const Leaving& leaving, bool purge) {
  const HostName& name = leaving.connection->name;
  if (!leaving.host.empty() && (leaving.cluster != inventory.cluster || leaving.host != name.str()))
    context.progress().warning(
        name.str(), fmt::format("{} there belongs to host \"{}\" of cluster \"{}\"", leaving.root,
                                printable(leaving.host), printable(leaving.cluster)));
  const auto goes = [&](const HostName& host) {
    return std::find(hosts.begin(), hosts.end(), host) != hosts.end();
  };
  const std::vector<HostName>& members = inventory.registry_hosts;
  if (purge && std::find(members.begin(), members.end(), name) != members.end() &&
      !std::all_of(members.begin(), members.end(), goes))
    context.progress().warning(name.str(),
                               fmt::format("its part of the registry is deleted too; 'clusterctl "
                                           "registry members replace {}' readmits the host",
                                           name));
}

// Beyond what the shim there gives its services to end.
constexpr Millis kLongestStop{3'700'000};

Result<protocol::Empty> takeOff(Context& context, const Leaving& leaving, bool purge) {
  const HostName& name = leaving.connection->name;
  const bool sudo = ops::usesSudo((*context.inventory())->hosts.at(name), leaving.needs_root);
  ssh::ExecRequest request;
  request.command = ssh::shScript(
      "[ -e \"$1/shim/current\" ] || { echo 'no shim is there' >&2; exit 3; }; " +
          std::string(sudo ? "sudo -n " : "") +
          "\"$1/shim/current\" uninstall --root \"$1\" --stop-services" + (purge ? " --purge" : ""),
      {leaving.root});
  CCTL_TRY(const ssh::ExecResult result,
           leaving.connection->link->exec(request, Deadline::in(kLongestStop), &context.cancel()));
  if (result.exit_status != 0) return fail(Code::kFailed, "{}: {}", name, printable(result.err));
  context.progress().step(name.str(), purge ? "shim, services and all their files deleted"
                                            : "shim and services removed");
  return protocol::Empty{};
}

using TakeOff = std::function<std::set<HostName>()>;

// Clients are sent elsewhere first. Where the registry cannot decide, which it never can for the
// last hosts of a cluster, what was asked for is done all the same.
Result<void> withdrawAndTakeOff(Context& context, const std::vector<Leaving>& leaving, bool purge,
                                const TakeOff& take_off) {
  std::set<HostName> names;
  for (const Leaving& one : leaving) {
    names.insert(one.connection->name);
    if (one.cluster == (*context.inventory())->cluster && !one.is_clone)
      names.insert(HostName(one.host));
  }
  const std::vector<HostName>& all = (*context.inventory())->host_order;
  if (purge && std::all_of(all.begin(), all.end(),
                           [&](const HostName& host) { return names.count(host); })) {
    take_off();  // of the whole cluster nothing stays that is to be told
    return {};
  }
  CCTL_TRY(const Millis lock_wait, context.lockWait());
  CCTL_TRY(ops::Operation * operation, context.operation());
  bool taken = false;
  const auto missed = ops::withdrawFrom(*operation, names, lock_wait, [&] {
    taken = true;
    return take_off();
  });
  if (missed) warnMissed(context, missed->missed);
  if (!missed && (missed.error().code == Code::kLocked || missed.error().code == Code::kCancelled))
    return fail(missed.error());
  if (!missed)
    context.progress().warning(
        "", fmt::format("its endpoints were not withdrawn; if clients are still sent there, run "
                        "this again once the registry has a quorum: {}",
                        missed.error().message));
  if (!taken) take_off();
  return {};
}

int reportUnbootstrap(Context& context,
                      const std::map<HostName, Result<protocol::Empty>>& results) {
  size_t good = 0;
  Json list = Json::array();
  for (const auto& [host, result] : results) {
    Json json = {{"host", host.str()}, {"cleared", result.has_value()}};
    if (result)
      ++good;
    else
      context.progress().onEvent({ops::OpEventKind::kFailure, "", result.error().message, {}});
    if (!result) json["error"] = result.error().message;
    list.push_back(json);
  }
  if (context.json())
    context.printJson({{"format", 1}, {"hosts", list}});
  else
    context.print(fmt::format("{} of {} cleared\n", good, counted(results.size(), "host")));
  return exitCodeOfAll(results);
}

Result<void> confirmUnbootstrap(Context& context, ops::Fleet& fleet,
                                const std::vector<HostName>& hosts,
                                const std::vector<Leaving>& leaving, bool purge) {
  if (context.globals().yes) return {};
  const auto describe = [&](const Leaving& one) -> Result<std::string> {
    if (one.cluster.empty()) return "";
    return fmt::format("{}, of cluster \"{}\":\n{}", one.connection->name, one.cluster,
                       describeHostContents(fleet, *one.connection, purge));
  };
  std::string text;
  for (const auto& lines : ops::forEachOf<std::string>(fleet, leaving, describe))
    text += lines.value_or("");
  text +=
      purge ? fmt::format(
                  "Delete {} on {}: the shim and all services, with their releases, logs and data?",
                  fleet.inventory().root, foldHosts(hosts))
            : fmt::format("Remove the shim and all services from {}?", foldHosts(hosts));
  return context.confirm(text);
}

Result<int> runUnbootstrap(Context& context, const UnbootstrapOptions& options) {
  CCTL_TRY(const std::vector<HostName> hosts, hostsNamed(context, {options.hosts}));
  if (context.globals().dry_run) return describeUnbootstrap(context, hosts, options.purge);
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  fleet->begin(hosts, ops::Need::kSession);
  fleet->awaitAll(hosts);
  const auto looks = ops::forEachOf<Leaving>(
      *fleet, hosts, [&](const HostName& host) { return lookAtLeaving(context, *fleet, host); });
  std::map<HostName, Result<protocol::Empty>> results;
  std::vector<Leaving> leaving;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (looks[i])
      leaving.push_back(*looks[i]);
    else
      results.emplace(hosts[i], fail(looks[i].error()));
  }
  tellRegistryGoes(context, *inventory, hosts, options.purge);
  for (const Leaving& one : leaving) tellWhatGoes(context, *inventory, hosts, one, options.purge);
  CCTL_CHECK(confirmUnbootstrap(context, *fleet, hosts, leaving, options.purge));
  const auto take_off = [&] {
    const auto taken = ops::forEachOf<protocol::Empty>(
        *fleet, leaving, [&](const Leaving& one) { return takeOff(context, one, options.purge); });
    std::set<HostName> cleared;
    for (size_t i = 0; i < leaving.size(); ++i) {
      results.emplace(leaving[i].connection->name, taken[i]);
      if (taken[i]) cleared.insert(leaving[i].connection->name);
      if (taken[i] && !leaving[i].is_clone) cleared.insert(HostName(leaving[i].host));
    }
    return cleared;
  };
  if (!leaving.empty()) CCTL_CHECK(withdrawAndTakeOff(context, leaving, options.purge, take_off));
  std::vector<ops::HostConnection*> without_shim;
  for (const Leaving& one : leaving)
    if (one.host.empty() || results.at(one.connection->name))
      without_shim.push_back(one.connection);
  CCTL_TRY(ops::Operation * operation, context.operation());
  if (!without_shim.empty())
    for (const auto& [host, error] : ops::revokeMastersOn(*operation, without_shim))
      results.at(host) = fail(error);
  return reportUnbootstrap(context, results);
}

Run defineUnbootstrap(CLI::App& app) {
  auto options = std::make_shared<UnbootstrapOptions>();
  app.add_option("HOST", options->hosts)->required();
  app.add_flag("--purge", options->purge);
  return [options](Context& context) { return runUnbootstrap(context, *options); };
}

// ---- exec ------------------------------------------------------------------------------------

using ExecResults = std::map<HostName, Result<ssh::ExecResult>>;

ExecResults execOnAll(Context& context, ops::Fleet& fleet, const std::vector<HostName>& hosts,
                      const std::string& command, Deadline deadline) {
  ssh::FanOutOptions options;
  options.forks = static_cast<size_t>(context.globals().forks);
  options.cancel = &context.cancel();
  options.on_late = [&](size_t i, Millis elapsed) {
    context.progress().onEvent({ops::OpEventKind::kLate,
                                hosts[i].str(),
                                fmt::format("not finished after {}", humanDuration(elapsed)),
                                {}});
  };
  auto results = ssh::forEachHost<ssh::ExecResult>(
      hosts.size(), options, [&](size_t i) -> Result<ssh::ExecResult> {
        CCTL_TRY(ops::HostConnection * connection, fleet.await(hosts[i]));
        ssh::ExecRequest request;
        request.command = command;
        return connection->link->exec(request, deadline, &context.cancel());
      });
  ExecResults named;
  for (size_t i = 0; i < hosts.size(); ++i) named.emplace(hosts[i], std::move(results[i]));
  return named;
}

std::string outputText(const Result<ssh::ExecResult>& result) {
  if (!result && result.error().code == Code::kCancelled) return "interrupted";
  if (!result && result.error().code == Code::kTimeout) return result.error().message;
  if (!result) return "cannot be used: " + result.error().message;
  std::string text = result->out;
  if (!result->err.empty()) text += (text.empty() || text.back() == '\n' ? "" : "\n") + result->err;
  while (!text.empty() && text.back() == '\n') text.pop_back();
  if (result->truncated) text += "\n[there was more, which is not shown: write it to a file there]";
  if (result->exit_status != 0) {
    const std::string how = result->signal ? "signal " + *result->signal
                                           : fmt::format("exit status {}", result->exit_status);
    text += fmt::format("{}[{}]", text.empty() ? "" : "\n", how);
  }
  return text;
}

// Hosts with the same output share one block.
std::string foldedText(const ExecResults& results, const std::vector<HostName>& order,
                       const Painter& painter) {
  std::vector<std::pair<std::string, std::vector<std::string>>> blocks;
  for (const HostName& host : order) {
    const std::string text = outputText(results.at(host));
    auto found =
        std::find_if(blocks.begin(), blocks.end(), [&](const auto& b) { return b.first == text; });
    if (found == blocks.end()) found = blocks.insert(blocks.end(), {text, {}});
    found->second.push_back(host.str());
  }
  std::string out;
  for (const auto& [text, hosts] : blocks) {
    const std::string head = painter.paint(Style::kBold, foldNodeSet(hosts) + ":");
    const bool short_one = text.find('\n') == std::string::npos;
    out += short_one ? fmt::format("{} {}\n", head, printable(text))
                     : fmt::format("{}\n{}\n", head, printable(text));
  }
  return out;
}

Json execJson(const ExecResults& results, const std::vector<HostName>& order) {
  Json list = Json::array();
  for (const HostName& host : order) {
    const auto& result = results.at(host);
    if (result)
      list.push_back({{"host", host.str()},
                      {"exit", result->exit_status},
                      {"signal", result->signal ? Json(*result->signal) : Json()},
                      {"stdout", result->out},
                      {"stderr", result->err},
                      {"truncated", result->truncated}});
    else
      list.push_back({{"host", host.str()}, {"exit", nullptr}, {"error", result.error().message}});
  }
  return {{"format", 1}, {"hosts", list}};
}

int execExitCode(const ExecResults& results) {
  const int code = exitCodeOfAll(results);
  if (code == kExitInterrupted) return code;
  const bool failed = std::any_of(results.begin(), results.end(), [](const auto& one) {
    return one.second && one.second->exit_status != 0;
  });
  return failed ? kExitFailed : code;
}

Result<int> runExec(Context& context, const std::string& hosts_text,
                    const std::vector<std::string>& words) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (inventory->hasService(ServiceName(hosts_text)) && !selectHosts(*inventory, hosts_text))
    return fail(
        Code::kUsage,
        "exec takes hosts, and {0} is a service; use 'clusterctl run --inside {0} -- COMMAND'",
        hosts_text);
  CCTL_TRY(const std::vector<HostName> hosts, selectHosts(*inventory, hosts_text));
  Deadline deadline = Deadline::never();
  if (!context.globals().timeout.empty()) {
    const auto timeout = parseTypedDuration(context.globals().timeout);
    if (!timeout) return fail(Code::kUsage, "--timeout: {}", timeout.error().message);
    deadline = Deadline::in(*timeout);
  }
  // One word is a command line for the shell there, as with ssh; several are passed on as they are.
  const std::string command = words.size() == 1 ? words[0] : ssh::shellJoin(words);
  const auto auditor = context.sideContext({std::shared_ptr<void>(), inventory});
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  if (context.globals().dry_run) {
    context.printDryRun(fmt::format("run on {}: {}", foldHosts(hosts), command));
    return kExitOk;
  }
  // The entry comes first, so that a killed command has one too. But the command waits only briefly
  // for a registry that it may be meant to repair.
  CCTL_TRY(ops::Operation * audit, auditor->operation());
  const std::future<void> recorded = std::async(std::launch::async, [&] {
    ops::recordInAuditIfInUse(*audit, "exec", "started on " + foldHosts(hosts));
  });
  recorded.wait_for(std::chrono::seconds(3));
  fleet->begin(hosts, ops::Need::kSession);
  const ExecResults results = execOnAll(
      context, *fleet, hosts, words.size() == 1 ? command : ssh::portableCommand(words), deadline);
  context.printEither(execJson(results, hosts), foldedText(results, hosts, context.painter()));
  return execExitCode(results);
}

Run defineExec(CLI::App& app) {
  auto hosts = std::make_shared<std::string>();
  auto words = std::make_shared<std::vector<std::string>>();
  app.add_option("HOSTS", *hosts)->required();
  app.add_option("CMD", *words)->required();
  return [hosts, words](Context& context) { return runExec(context, *hosts, *words); };
}

}  // namespace

std::vector<Command> hostCommands() {
  return {
      looking({"ping", "Check SSH access to every host", "Hosts", definePing, {}}),
      {"bootstrap", "Install or upgrade the shim on hosts", "Hosts", defineBootstrap, {}},
      {"unbootstrap",
       "Remove the shim and its services from hosts",
       "Hosts",
       defineUnbootstrap,
       {}},
      looking({"exec", "Run a command on many hosts", "Hosts", defineExec, {}, true}),
  };
}

}  // namespace cctl::cli
