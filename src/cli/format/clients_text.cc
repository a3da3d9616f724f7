#include "cli/format/clients_text.h"

#include "cli/terminal/escape.h"

namespace cctl::cli {
namespace {

std::string processName(const ops::ClientProcess& client) {
  const std::string process =
      client.pid == 0 ? std::string("a process that may not be seen")
                      : fmt::format("{}, pid {}", printable(client.command), client.pid);
  return client.as ? fmt::format("{} ({}) on {}", client.as->text(), process, client.host)
                   : fmt::format("{} on {}", process, client.host);
}

}  // namespace

std::string clientName(const ops::Client& client) {
  if (client.host.empty()) return fmt::format("a client at {}", printable(client.peer_address));
  if (client.is_short) return fmt::format("short connections from {}", client.host);
  return processName(client);
}

std::string watchersText(const std::vector<ops::Watcher>& watchers, std::string_view indent) {
  std::string text;
  for (const ops::Watcher& one : watchers)
    text += fmt::format("{}{} on the naming socket: {}\n", indent,
                        one.only_looked_up ? "recent lookup" : "watcher", processName(one));
  return text;
}

std::string presentClientsText(const ops::ClientsOutcome& found) {
  std::string text;
  for (const ops::SeenClient& seen : found.clients)
    text += fmt::format("  connected to {}: {}\n", printable(seen.client.instance),
                        clientName(seen.client));
  return text + watchersText(found.watchers, "  ");
}

}  // namespace cctl::cli
