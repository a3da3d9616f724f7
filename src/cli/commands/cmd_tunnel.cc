// tunnel
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/exit_codes.h"
#include "cli/processes.h"
#include "model/config/master_service.h"
#include "model/place/placement.h"
#include "model/render/links.h"
#include "ops/queries/primary_follower.h"
#include "transport/local_port.h"

namespace cctl::cli {
namespace {

struct TunnelOptions {
  std::string target;
  std::string port;
  int listen = 0;
};

// An application stands for its only process that has a port.
Result<const Manifest*> tunnelManifest(const Inventory& inventory, const Target& target) {
  CCTL_TRY(std::vector<ServiceName> names, inventory.processes(target.service.str()));
  std::erase_if(names, [&](const ServiceName& name) {
    return tcpPortNames(inventory.services.at(name)).empty();
  });
  if (names.size() == 1) return &inventory.services.at(names.front());
  if (names.empty()) return fail(Code::kUsage, "{} has no TCP port", target.service);
  return fail(Code::kUsage, "name one process of {}: {}", target.service, fmt::join(names, ", "));
}

Result<ops::ServicePort> tunnelTarget(const Inventory& inventory, const Target& target,
                                      const std::string& port_name) {
  if (isMasterService(inventory, target.service))
    return ops::ServicePort{target.service, target.index, port_name.empty() ? "api" : port_name,
                            inventory.serve.listen.isLoopback()};
  CCTL_TRY(const Manifest* manifest, tunnelManifest(inventory, target));
  if (manifest->stateful && !manifest->isReplicaSet() && !target.index &&
      instanceCount(inventory, *manifest) > 1)
    return fail(Code::kUsage, "each instance of {0} has its own data; name one, such as {0}/0",
                manifest->service);
  const std::vector<std::string> names = tcpPortNames(*manifest);
  const Port* port =
      manifest->findPort(port_name.empty() && names.size() == 1 ? names.front() : port_name);
  if (port == nullptr || port->udp)
    return fail(Code::kUsage, "name a TCP port of {} with --port: {}", manifest->service,
                fmt::join(names, ", "));
  return ops::ServicePort{manifest->service, target.index, port->name, port->local,
                          manifest->isReplicaSet() && !target.index};
}

void printTunnel(Context& context, const Inventory& inventory, const Endpoint& endpoint,
                 uint16_t port) {
  if (context.json())
    return context.printJsonLine({{"format", 1},
                                  {"address", kLinkHost},
                                  {"port", port},
                                  {"instance", endpoint.instance.text()},
                                  {"host", endpoint.host.str()}});
  const char* scheme = inventory.serve.tls ? "https://" : "http://";
  context.print(fmt::format("{}{}:{} leads to {} on {}; Ctrl-C closes it\n",
                            isMasterService(inventory, endpoint.instance.service) ? scheme : "",
                            kLinkHost, port, endpoint.instance, endpoint.host));
}

Result<int> runTunnel(Context& context, const TunnelOptions& options) {
  CCTL_TRY(const Target named, targetNamed(context, options.target));
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const ops::ServicePort target, tunnelTarget(*inventory, named, options.port));
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  if (context.globals().dry_run) {
    context.printDryRun(
        fmt::format("open a loopback port to port {} of {}", target.port, named.text()));
    return kExitOk;
  }
  ops::ServiceDialer dialer(*fleet, target);
  std::optional<int> index = target.index;
  std::optional<ops::PrimaryFollower> follower;
  if (target.is_primary) {
    CCTL_TRY(index, dialer.findPrimary());
    follower.emplace(*fleet, dialer, *index);
  }
  CCTL_TRY(const Endpoint first,
           dialer.dial(index).transform([](const auto& trial) { return trial.endpoint; }));
  // Not the service's own number: a local program would take production for its test database.
  CCTL_TRY(const ssh::LocalPort port, ssh::openLocalPort(static_cast<uint16_t>(options.listen)));
  printTunnel(context, *inventory, first, port.number);
  ssh::serveLocalPort(port, context.cancel(), [&](const Fd& client) {
    if (const auto dialed = follower ? follower->dial() : dialer.dial())
      ssh::joinWithStream(client, *dialed->stream,
                          dialed->deposed ? *dialed->deposed : context.cancel());
    else if (!context.cancel().cancelled())
      context.progress().warning("", dialed.error().message);
  });
  return kExitOk;
}

Run defineTunnel(CLI::App& app) {
  auto options = std::make_shared<TunnelOptions>();
  app.add_option("TARGET", options->target)->required();
  app.add_option("--port", options->port);
  app.add_option("--listen", options->listen)->check(CLI::Range(0, 65535));
  return [options](Context& context) { return runTunnel(context, *options); };
}

}  // namespace

std::vector<Command> tunnelCommands() {
  return {looking(
      {"tunnel", "Open a local port to a service, over SSH", "Instances", defineTunnel, {}})};
}

}  // namespace cctl::cli
