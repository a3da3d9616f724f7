#include "ops/ports/port_hint.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>

namespace cctl::ops {
namespace {

using PortNumbers = std::set<int>;

int numberForProgram(const Manifest& manifest, const Endpoint& endpoint, const std::string& name) {
  if (!endpoint.ports.contains(name)) return 0;
  return manifest.hasPrivateNetwork() ? manifest.container->inside_ports.at(name)
                                      : endpoint.ports.at(name);
}

bool mustListenOn(const Manifest& manifest, const Port& port) {
  return !port.udp && !port.socket &&
         !(manifest.container &&
           std::ranges::count(manifest.container->optional_ports, port.name) > 0);
}

// The port's entry with another number, and its other keys as they are.
std::string entryWithNumber(const Manifest& manifest, const Port& port, int number) {
  std::string keys =
      fmt::format("{}: {}", manifest.hasPrivateNetwork() ? "inside" : "port", number);
  if (manifest.hasPrivateNetwork() && port.fixed)
    keys = fmt::format("port: {}, {}", *port.fixed, keys);
  if (port.local) keys += ", local: true";
  if (port.is_public) keys += ", public: true";
  return manifest.ports.size() == 1 ? fmt::format("`ports: {{{}: {{{}}}}}`", port.name, keys)
                                    : fmt::format("`{}: {{{}}}` under `ports`", port.name, keys);
}

std::string numberInCommand(const Manifest& manifest, const Port& port) {
  return manifest.ports.size() == 1 ? "$PORT" : fmt::format("{{{{port.{}}}}}", port.name);
}

std::string adviceOnLoopback(const Manifest& manifest, const Endpoint& endpoint, const Port& port) {
  const bool is_ipv6 = !manifest.hasPrivateNetwork() && endpoint.address.contains(':');
  return fmt::format(
      "make it listen on {}:{}, in its command or with a variable such as `env: {{HOST: {}}}`",
      is_ipv6 ? "[::]" : "0.0.0.0", numberInCommand(manifest, port),
      is_ipv6 ? R"("::")" : "0.0.0.0");
}

// `open` are the ports that clients could reach, and `closed` the others. Neither has the numbers
// of the manifest's other ports.
std::string hintAtPort(const Manifest& manifest, const Endpoint& endpoint, const Port& port,
                       const PortNumbers& open, const PortNumbers& closed) {
  const int number = numberForProgram(manifest, endpoint, port.name);
  if (open.contains(number) || (open.empty() && closed.empty())) return "";
  // An image may have a web server in front of its program.
  if (closed.contains(number) && !open.empty())
    return fmt::format(
        "it listens on port {} only on loopback; {}; to use its port {} instead, write {}", number,
        adviceOnLoopback(manifest, endpoint, port), *open.begin(),
        entryWithNumber(manifest, port, *open.begin()));
  if (closed.contains(number)) {
    const bool may_be_local = !manifest.hasPrivateNetwork() &&
                              std::ranges::count(manifest.routes, port.name, &HttpRoute::port) == 0;
    return fmt::format("it listens on port {} only on loopback; {}{}", number,
                       adviceOnLoopback(manifest, endpoint, port),
                       may_be_local ? ", or declare the port with `local: true`" : "");
  }
  const PortNumbers& others = open.empty() ? closed : open;
  const std::string seen =
      fmt::format("it listens on port{} {} instead of {}", others.size() > 1 ? "s" : "",
                  fmt::join(others, ", "), number);
  const std::string entry = entryWithNumber(manifest, port, *others.begin());
  const char* cost =
      port.isAuto() && !manifest.hasPrivateNetwork()
          ? "; with a fixed port, a host has one instance, which stops before each upgrade"
          : "";
  if (open.empty())
    return fmt::format("{}, and only on loopback; {}; to keep its port, also write {}{}", seen,
                       adviceOnLoopback(manifest, endpoint, port), entry, cost);
  return fmt::format("{}; make it listen on {}, or write {} in its manifest{}", seen,
                     numberInCommand(manifest, port), entry, cost);
}

}  // namespace

bool isOnLoopback(const std::string& address) {
  return address.starts_with("127.") || address == "::1";
}

PortHints hintsAtPorts(const Manifest& manifest, const Endpoint& endpoint,
                       const std::vector<protocol::ProgramListener>& listeners) {
  PortNumbers declared;
  for (const Port& port : manifest.ports)
    if (!port.udp) declared.insert(numberForProgram(manifest, endpoint, port.name));
  PortHints hints;
  for (const Port& port : manifest.ports) {
    const int number = numberForProgram(manifest, endpoint, port.name);
    if (number == 0 || !mustListenOn(manifest, port)) continue;
    const bool loopback_suffices =
        !manifest.hasPrivateNetwork() && (port.local || isOnLoopback(endpoint.address));
    PortNumbers open, closed;
    for (const protocol::ProgramListener& one : listeners)
      if (one.port == number || !declared.contains(one.port))
        (loopback_suffices || !isOnLoopback(one.address) ? open : closed).insert(one.port);
    if (std::string hint = hintAtPort(manifest, endpoint, port, open, closed); !hint.empty())
      hints[port.name] = std::move(hint);
  }
  return hints;
}

}  // namespace cctl::ops
