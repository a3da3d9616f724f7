#include "ops/fleet/other_cluster.h"

#include <nlohmann/json.hpp>

#include "base/split.h"
#include "model/core/host_paths.h"
#include "model/core/utf8.h"
#include "transport/shell_quote.h"

namespace cctl::ops {
namespace {

constexpr Millis kInspectionTime{30'000};

// $1 is the port in hexadecimal, and 0A is the state LISTEN.
constexpr char kListenerScript[] = R"sh(
cat /proc/net/tcp /proc/net/tcp6 | grep ":$1 [0:]* 0A " | while read -r a b c d e f g h i inode j; do
  echo "= listens"
  for fd in $(find /proc/[0-9]*/fd -lname "socket:?$inode?"); do
    tr '\0' '\n' <"${fd%/fd/*}/environ" | sed -En 's/^CLUSTERCTL_(INSTANCE|NAMING)=/= \1=/p'
  done
done)sh";

std::string howToJoin(const Inventory& inventory, const std::string& cluster) {
  std::string options;
  for (const auto& [name, manifest] : inventory.services) {
    if (!manifest.build) continue;
    options = "--app " + inventory.applicationOf(name).str();
    if (manifest.routes.empty()) continue;
    options += " --domain " + ssh::shellQuote(manifest.routes.front().host);
    break;
  }
  if (options.empty()) return "to share the host, move your manifests to that cluster's inventory";
  return fmt::format(
      "to share the host, add this application to that cluster's inventory. With the path of that "
      "inventory, run:\n  clusterctl -i {} init {}",
      ssh::shellQuote(fmt::format("../{}/inventory", printable(cluster))), options);
}

}  // namespace

RootOwner ownerOfRoot(const ssh::HostProbe& probe) {
  const Json info = parseJson(probe.shim_info.value_or("{}")).value_or(Json());
  const auto text = [&](const char* key) {
    return info.contains(key) && info[key].is_string() ? info[key].get<std::string>() : "";
  };
  return {.cluster = text("cluster"),
          .host = text("host"),
          .may_be_copy = info.contains("may_be_copy")};
}

Result<void> checkRootOwner(const Inventory& inventory, const HostName& host,
                            const std::string& root, const RootOwner& owner) {
  if (owner.cluster.empty()) return {};
  if (owner.cluster != inventory.cluster)
    return fail(Code::kRefused, R"({}: {} belongs to cluster "{}", and this inventory is "{}"; {})",
                host, root, printable(owner.cluster), inventory.cluster,
                howToJoin(inventory, owner.cluster));
  if (owner.host != host.str())
    return fail(Code::kRefused,
                "{0}: the shim there is that of host \"{1}\": a wrong address, or two names for "
                "one machine; correct the address, or call the host {1} again",
                host, printable(owner.host));
  return {};
}

Result<std::vector<std::string>> inspectHost(const HostPool& hosts, HostConnection& host,
                                             const std::string& script,
                                             std::vector<std::string> arguments) {
  if (!host.link) return fail(Code::kUnreachable, "{}: there is no SSH session", host.name);
  arguments.insert(arguments.begin(), {"sh", "-c", script, "sh"});
  if (hosts.inventory().hosts.at(host.name).ssh.become == Become::kSudo)
    arguments.insert(arguments.begin(), {"sudo", "-n"});
  ssh::ExecRequest request;
  request.command = ssh::shScript(R"(exec "$@")", arguments);
  CCTL_TRY(const ssh::ExecResult result,
           host.exec(request, host.linkInfo().sessionDeadline(kInspectionTime), hosts.cancel()));
  if (result.exit_status != 0)
    return fail(Code::kFailed, "{}: {}", host.name, printable(result.err));
  std::vector<std::string> lines;
  for (const std::string_view line : splitAt(result.out, "\n"))
    if (line.starts_with("= ")) lines.push_back(printable(line.substr(2)));
  return lines;
}

std::optional<PortListener> findListener(const HostPool& hosts, HostConnection& host, int port) {
  const auto lines = inspectHost(hosts, host, kListenerScript, {fmt::format("{:04X}", port)});
  if (!lines || lines->empty()) return std::nullopt;
  PortListener listener;
  for (const std::string& line : *lines) {
    const std::string value = line.substr(line.find('=') + 1);
    if (line.starts_with("INSTANCE=")) listener.instance = value;
    if (line.starts_with("NAMING=")) listener.root = value.substr(0, value.rfind("/run/"));
  }
  if (listener.root.empty()) return PortListener();
  // Any user's process can claim a root, so no program from there may run.
  const auto name = inspectHost(
      hosts, host, R"sh([ -f "$1" ] && sed -En 's/.*"cluster": *"([^"]*)".*/= \1/p' "$1")sh",
      {paths::clusterFile(listener.root)});
  if (!name || name->empty()) return PortListener();
  listener.cluster = name->front();
  return listener;
}

std::string describeListener(const Inventory& inventory, const PortListener& listener, int port,
                             bool is_udp) {
  if (!listener.cluster.empty() && listener.cluster != inventory.cluster)
    return fmt::format(R"({} of cluster "{}" in {} listens on it; {})", listener.instance,
                       listener.cluster, listener.root, howToJoin(inventory, listener.cluster));
  if (!listener.cluster.empty())
    return fmt::format(
        "{} in {} listens on it; check `root` in cluster.yaml, or choose another port",
        listener.instance, listener.root);
  return fmt::format(
      "another process there, which is no service of this cluster, listens on it ('ss -l{}np "
      "sport = :{}' there shows which): end that, or choose another port",
      is_udp ? "tu" : "t", port);
}

}  // namespace cctl::ops
