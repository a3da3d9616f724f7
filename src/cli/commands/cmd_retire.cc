// clients, retire: who uses a service, and taking it away when nobody does
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/typed_time.h"
#include "cli/command.h"
#include "cli/exit_codes.h"
#include "cli/format/clients_text.h"
#include "cli/format/past_clients_text.h"
#include "cli/format/plan_text.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "cli/since.h"
#include "model/config/dependency_graph.h"
#include "model/config/master_service.h"
#include "ops/commands/retire.h"
#include "ops/core/operation.h"

namespace cctl::cli {
namespace {

// ---- clients -----------------------------------------------------------------------------------

Json clientJson(const ops::SeenClient& seen) {
  const ops::Client& client = seen.client;
  return {{"host", client.host.str()},
          {"address", client.peer_address},
          {"pid", client.pid},
          {"command", client.command},
          {"instance", client.as ? Json(client.as->text()) : Json()},
          {"connected_to", client.instance},
          {"port", client.port},
          {"server_host", client.server.str()},
          {"connections", seen.connections},
          {"first_seen", formatTime(seen.first)},
          {"last_seen", formatTime(seen.last)}};
}

Json clientsJson(const ops::ClientsOutcome& outcome) {
  Json clients = Json::array(), unknown = Json::array();
  for (const ops::SeenClient& seen : outcome.clients) clients.push_back(clientJson(seen));
  for (const auto& [host, error] : outcome.unknown)
    unknown.push_back({{"host", host.str()}, {"error", error.message}});
  Json watchers = Json::array();
  for (const ops::Watcher& one : outcome.watchers)
    watchers.push_back({{"host", one.host.str()},
                        {"pid", one.pid},
                        {"command", one.command},
                        {"instance", one.as ? Json(one.as->text()) : Json()},
                        {"only_looked_up", one.only_looked_up}});
  return {{"clients", clients}, {"watchers", watchers}, {"unknown_hosts", unknown}};
}

std::string clientsTable(const std::vector<ops::SeenClient>& clients, const Painter& painter) {
  Table table({"HOST", "ADDRESS", "PID", "COMMAND", "INSTANCE", "CONNECTED TO", "PORT", "COUNT",
               "LAST SEEN"},
              {"COUNT", "ADDRESS", "PORT", "PID"});
  for (const ops::SeenClient& seen : clients) {
    const ops::Client& client = seen.client;
    table.add({client.host.empty() ? "-" : client.host.str(), printable(client.peer_address),
               client.pid == 0 ? "-" : std::to_string(client.pid),
               client.is_short          ? "(short connections)"
               : client.command.empty() ? "-"
                                        : printable(client.command),
               client.as ? client.as->text() : "-",
               fmt::format("{} on {}", printable(client.instance), client.server), client.port,
               std::to_string(seen.connections), formatTime(seen.last)},
              Style::kPlain);
  }
  return table.empty() ? "" : table.text(painter);
}

struct ClientsOptions {
  std::string service;
  std::string watch = "0s";
  std::string since;
};

Result<ops::ClientsRequest> clientsRequest(const ClientsOptions& options) {
  ops::ClientsRequest request;
  CCTL_TRY(request.service, asUsage(parseServiceName(options.service)));
  auto watch = parseTypedDuration(options.watch);
  if (!watch) return fail(Code::kUsage, "--for: {}", watch.error().message);
  request.watch = *watch;
  return request;
}

// New clients of a long watch are told at once.
std::function<void(const ops::SeenClient&)> tellNew(Context& context,
                                                    const ops::ClientsRequest& request) {
  if (context.globals().output == OutputFormat::kJsonLines)
    return [&context](const ops::SeenClient& seen) {
      Json json = clientJson(seen);
      json["format"] = 1;
      context.printJson(json);
    };
  if (request.watch == Millis(0)) return {};
  return [&context](const ops::SeenClient& seen) {
    context.progress().step(seen.client.instance, "connected: " + clientName(seen.client));
  };
}

std::string clientsSummary(const ops::ClientsRequest& request, const ops::ClientsOutcome& outcome) {
  const Millis watched = outcome.interrupted ? outcome.watched : request.watch;
  std::string text =
      fmt::format("{}: {}{}", request.service, counted(outcome.clients.size(), "client"),
                  request.watch == Millis(0) ? std::string(" now")
                                             : fmt::format(" in {}", humanDuration(watched)));
  if (!outcome.watchers.empty()) text += ", " + counted(outcome.watchers.size(), "watcher");
  if (outcome.interrupted) text += " (interrupted)";
  if (!outcome.unknown.empty())
    text += fmt::format("; could not be asked: {}", foldHosts(outcome.unknown));
  return text + "\n";
}

Result<int> runPastClients(Context& context, const ClientsOptions& options) {
  CCTL_TRY(const ServiceName service, asUsage(parseServiceName(options.service)));
  CCTL_TRY(const Since since, parseSince(options.since));
  if (*since.time > SystemClock().wall()) return fail(Code::kUsage, "--since is in the future");
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_CHECK(context.checkKnown(service));
  const ops::PastClients past = ops::findPastClients(*operation, service, *since.time);
  if (operation->isCancelled()) return kExitInterrupted;
  context.printEither({{"format", 1}, {"service", service.str()}, {"past", pastClientsJson(past)}},
                      pastClientsText(service, past, context.painter()));
  return past.unknown.empty() ? kExitOk : kExitUnreachable;
}

Result<int> runClients(Context& context, const ClientsOptions& options) {
  if (!options.since.empty()) return runPastClients(context, options);
  CCTL_TRY(const ops::ClientsRequest request, clientsRequest(options));
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_CHECK(context.checkKnown(request.service));
  if (request.watch > Millis(0))
    context.progress().phase(fmt::format("watching who connects to {} for {}", request.service,
                                         humanDuration(request.watch)));
  CCTL_TRY(const ops::ClientsOutcome outcome,
           ops::findClients(*operation, request, tellNew(context, request)));
  const int exit_code = outcome.interrupted       ? kExitInterrupted
                        : outcome.unknown.empty() ? kExitOk
                                                  : kExitUnreachable;
  if (context.globals().output == OutputFormat::kJsonLines) return exit_code;
  if (context.json()) {
    Json json = clientsJson(outcome);
    json["format"] = 1, json["service"] = request.service.str();
    context.printJson(json);
    return exit_code;
  }
  context.print(clientsTable(outcome.clients, context.painter()) +
                watchersText(outcome.watchers, "") + clientsSummary(request, outcome));
  return exit_code;
}

Run defineClients(CLI::App& app) {
  auto options = std::make_shared<ClientsOptions>();
  app.add_option("SERVICE", options->service)->required();
  CLI::Option* const watch = app.add_option("--for", options->watch);
  app.add_option("--since", options->since)->excludes(watch);
  return [options](Context& context) {
    return forEachProcess(context, *options, &ClientsOptions::service, runClients);
  };
}

// ---- retire ------------------------------------------------------------------------------------

struct RetireOptions {
  std::string service;
  bool force = false;
  bool is_approved = false;  // for the whole application
  bool skip_unreachable = false;
};

// What would break, for people.
std::string obstaclesText(const ServiceName& service, const ops::RetireView& view) {
  std::string text;
  for (const ServiceName& dependant : view.dependants)
    text += fmt::format("  {} depends on it (depends_on or connect in its manifest)\n", dependant);
  for (const ServiceName& guest : view.guests)
    text += fmt::format("  {} uses its data (data_of in its manifest)\n", guest);
  text += presentClientsText(view.clients);
  for (const HttpRoute& route : view.borrowing_routes)
    text += fmt::format("  {} uses its certificate for {}; copy `tls` to that route\n",
                        route.service, route.host);
  for (const std::string& route : view.busy_routes)
    text +=
        fmt::format("  its route {} has served requests throughout the last 15 seconds\n", route);
  return text.empty() ? text : fmt::format("{} is in use:\n{}", service, text);
}

std::string placesText(const ops::RetireView& view) {
  std::vector<HostName> hosts;
  for (const Placed& placed : view.placement)
    if (std::find(hosts.begin(), hosts.end(), placed.host) == hosts.end())
      hosts.push_back(placed.host);
  return fmt::format("{} on {}", counted(view.placement.size(), "instance"),
                     hosts.empty() ? "no host" : foldHosts(hosts));
}

Json retireJson(const ServiceName& service, const ops::RetireView& view,
                const ops::RetireOutcome& outcome, bool dry_run, int exit_code) {
  Json dependants = Json::array(), removed = Json::array(), skipped = Json::array(),
       failed = Json::array(), missed = Json::array();
  for (const ServiceName& name : view.dependants) dependants.push_back(name.str());
  for (const Placed& placed : dry_run ? view.placement : outcome.removed)
    removed.push_back({{"instance", placed.instance.text()}, {"host", placed.host.str()}});
  for (const HostName& host : outcome.skipped) skipped.push_back(host.str());
  for (const auto& [host, error] : outcome.failed)
    failed.push_back({{"host", host.str()}, {"error", error.message}});
  for (const auto& [host, error] : outcome.propagation.missed)
    missed.push_back({{"host", host.str()}, {"error", error.message}});
  Json json = clientsJson(view.clients);
  json["format"] = 1, json["service"] = service.str(), json["version"] = view.version;
  json["dependants"] = dependants, json["removed"] = removed, json["skipped_hosts"] = skipped;
  json["failed_hosts"] = failed, json["missed_hosts"] = missed, json["dry_run"] = dry_run;
  json["busy_routes"] = view.busy_routes, json["past"] = pastClientsJson(view.past);
  if (dry_run) json["would_follow"] = dependantsJson(outcome.dependants);
  json["error"] =
      outcome.failed.empty() ? Json() : Json(ops::describeHostErrors(outcome.failed).message);
  json["exit"] = exit_code;
  return json;
}

int retireExitCode(const ops::RetireOutcome& outcome) {
  if (!outcome.failed.empty()) return kExitPartial;
  return outcome.skipped.empty() ? kExitOk : kExitUnreachable;
}

std::string retireText(const ServiceName& service, const ops::RetireOutcome& outcome) {
  std::string text;
  for (const auto& [host, error] : outcome.failed) text += printable(error.message) + "\n";
  text += fmt::format("{}: {} removed in {}", service, counted(outcome.removed.size(), "instance"),
                      humanDuration(outcome.took));
  if (!outcome.skipped.empty()) text += fmt::format("; skipped: {}", foldHosts(outcome.skipped));
  if (retireExitCode(outcome) != kExitOk)
    return text + "; run the same command again to remove the rest\n";
  return text + "; its history, logs, data and releases stay\n";
}

void showPastClients(Context& context, const ServiceName& service, const ops::RetireView& view) {
  if (!context.json() && view.exists())
    context.print(pastClientsText(service, view.past, context.painter()));
}

// Refused, or agreed to. `obstacles` is shown either way.
Result<void> mayRetire(Context& context, const ServiceName& service, const RetireOptions& options,
                       const ops::RetireView& view) {
  if (options.is_approved) return {};
  const std::string obstacles = obstaclesText(service, view);
  const bool in_use = !obstacles.empty() && (view.exists() || !view.clients.clients.empty());
  if (in_use && !options.force)
    return fail(Code::kRefused, "{}nothing was changed; --force retires it all the same",
                obstacles);
  if (context.globals().dry_run) return {};
  if (in_use) context.progress().warning("", obstacles);
  return context.confirm(fmt::format("Retire {}: stop {} for good and forget where it runs?",
                                     service, placesText(view)));
}

Result<int> runRetire(Context& context, const RetireOptions& options) {
  CCTL_TRY(const ServiceName service, asUsage(parseServiceName(options.service)));
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (isMasterService(*inventory, service))
    return fail(Code::kRefused, "{} runs the installed masters; use 'clusterctl serve --uninstall'",
                service);
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::RetireView view, ops::examineRetire(*operation, service));
  if (!view.exists() && !view.retired) {
    CCTL_CHECK(inventory->service(options.service));
    return fail(Code::kNotFound, "{} is not deployed: there is nothing to retire", service);
  }
  for (const auto& [host, error] : view.clients.unknown)
    ops::warnOfHost(*operation, host, error, "could not be asked who is connected");
  if (!options.is_approved) showPastClients(context, service, view);
  const Result<void> allowed = mayRetire(context, service, options, view);
  if (!allowed && allowed.error().code == Code::kRefused && context.json()) {
    const int refused = exitCodeOf(Code::kRefused);
    Json json = retireJson(service, view, {}, context.globals().dry_run, refused);
    json["error"] = allowed.error().message;
    context.printJson(json);
    return refused;
  }
  CCTL_CHECK(allowed);
  ops::RetireRequest request{{Millis(0), options.skip_unreachable, context.globals().dry_run},
                             service};
  CCTL_TRY(request.lock_wait, context.lockWait());
  CCTL_TRY(const ops::RetireOutcome outcome, ops::retire(*operation, request));
  const int exit_code = withPropagation(outcome.propagation, retireExitCode(outcome));
  warnMissed(context, outcome.propagation.missed);
  if (context.json())
    context.printJson(
        withPropagation(outcome.propagation,
                        retireJson(service, view, outcome, context.globals().dry_run, exit_code)));
  else if (context.globals().dry_run)
    context.print(obstaclesText(service, view) + dependantsText(outcome.dependants) +
                  fmt::format("would retire {} {}: {}; dry run, nothing was changed\n", service,
                              view.version, placesText(view)));
  else
    context.print(retireText(service, outcome));
  return exit_code;
}

// An application is refused or confirmed as a whole. Its own processes are no obstacle.
Result<int> retireProcesses(Context& context, RetireOptions options) {
  CCTL_TRY(const Target target, targetNamed(context, options.service));
  if (target.processes.empty()) return runRetire(context, options);
  CCTL_TRY(ops::Operation * operation, context.operation());
  ops::RetireView whole;
  for (const ServiceName& process : target.processes) {
    CCTL_TRY(const ops::RetireView view, ops::examineRetire(*operation, process));
    whole.placement.insert(whole.placement.end(), view.placement.begin(), view.placement.end());
    showPastClients(context, process, view);
    whole.busy_routes.append_range(view.busy_routes);
    if (view.exists()) whole.clients.watchers.append_range(view.clients.watchers);
    for (const HttpRoute& route : view.borrowing_routes)
      if (!target.includes(ServiceName(route.service))) whole.borrowing_routes.push_back(route);
    for (const ServiceName& dependent : view.dependants)
      if (!target.includes(dependent)) whole.dependants.push_back(dependent);
    for (const ServiceName& guest : view.guests)
      if (!target.includes(guest)) whole.guests.push_back(guest);
    for (const ops::SeenClient& seen : view.clients.clients)
      if (!seen.client.as || !target.includes(seen.client.as->service))
        whole.clients.clients.push_back(seen);
  }
  CCTL_CHECK(mayRetire(context, target.service, options, whole));
  options.is_approved = true;
  const std::set<ServiceName> processes(target.processes.begin(), target.processes.end());
  return forEachProcess(context, target.service,
                        stopOrder(operation->inventory().services, processes),
                        [&](const std::string& process) {
                          options.service = process;
                          return runRetire(context, options);
                        });
}

Run defineRetire(CLI::App& app) {
  auto options = std::make_shared<RetireOptions>();
  app.add_option("SERVICE", options->service)->required();
  app.add_flag("--force", options->force);
  app.add_flag("--skip-unreachable", options->skip_unreachable);
  return [options](Context& context) { return retireProcesses(context, *options); };
}

}  // namespace

std::vector<Command> retireCommands() {
  return {
      looking({"clients",
               "List the present or past clients of a service",
               "Monitoring",
               defineClients,
               {}}),
      {"retire", "Remove a service permanently", "Instances", defineRetire, {}},
  };
}

}  // namespace cctl::cli
