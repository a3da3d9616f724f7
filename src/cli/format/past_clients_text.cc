#include "cli/format/past_clients_text.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/format/report.h"
#include "cli/terminal/escape.h"
#include "ops/queries/host_records.h"

namespace cctl::cli {
namespace {

constexpr size_t kMostGapsShown = 5;

std::string wholeSecond(WallTime time) {
  return formatTime(std::chrono::floor<std::chrono::seconds>(time));
}

std::string useCount(const ops::PastClient& client) {
  return counted(client.count, client.kind == protocol::kLinkUse     ? "connection"
                               : client.kind == protocol::kRouteUse  ? "request"
                               : client.kind == protocol::kNamingUse ? "lookup"
                                                                     : "sample");
}

std::string gapsText(const ops::PastClients& past) {
  std::string text;
  for (size_t i = 0; i < std::min(past.gaps.size(), kMostGapsShown); ++i)
    text += fmt::format("no record from {} to {} on {}\n", formatTime(past.gaps[i].span.from),
                        formatTime(past.gaps[i].span.to), foldHosts(past.gaps[i].hosts));
  if (past.gaps.size() > kMostGapsShown)
    text += fmt::format("no record of {}, which '-o json' lists\n",
                        counted(past.gaps.size() - kMostGapsShown, "shorter time"));
  if (!past.unknown.empty())
    text += fmt::format("no record of {}\n", printableLine(ops::listHostErrors(past.unknown)));
  return text;
}

template <typename Hosts>
Json hostListJson(const Hosts& hosts) {
  Json list = Json::array();
  for (const HostName& host : hosts) list.push_back(host.str());
  return list;
}

}  // namespace

std::string pastClientsText(const ServiceName& service, const ops::PastClients& past,
                            const Painter& painter) {
  Table table({"KIND", "CLIENT", "SEEN ON", "COUNT", "LAST USE"}, {"SEEN ON"});
  bool has_host_peer = false;
  for (const ops::PastClient& client : past.clients) {
    has_host_peer |= !client.peer_host.empty();
    table.add({printableLine(client.kind),
               printableLine(client.peer_host.empty()
                                 ? client.name
                                 : fmt::format("{} ({})", client.name, client.peer_host)),
               foldHosts(std::vector(client.seen_on.begin(), client.seen_on.end())),
               useCount(client), wholeSecond(client.last)});
  }
  return (table.empty() ? "" : table.text(painter)) + gapsText(past) +
         fmt::format("direct TCP clients are only sampled once a minute{}\n{}: {} since {}\n",
                     has_host_peer ? "; a host's links and proxy can appear among them" : "",
                     service, counted(past.clients.size(), "recorded client"),
                     wholeSecond(past.since));
}

Json pastClientsJson(const ops::PastClients& past) {
  Json clients = Json::array(), gaps = Json::array(), unknown = Json::array();
  for (const ops::PastClient& client : past.clients)
    clients.push_back({{"kind", client.kind},
                       {"client", client.name},
                       {"host", client.peer_host.empty() ? Json() : Json(client.peer_host.str())},
                       {"seen_on", hostListJson(client.seen_on)},
                       {"count", client.count},
                       {"last_use", formatTime(client.last)}});
  for (const ops::RecordGap& gap : past.gaps)
    gaps.push_back({{"from", formatTime(gap.span.from)},
                    {"to", formatTime(gap.span.to)},
                    {"hosts", hostListJson(gap.hosts)}});
  for (const auto& [host, error] : past.unknown)
    unknown.push_back({{"host", host.str()}, {"error", error.message}});
  return {{"since", formatTime(past.since)},
          {"clients", clients},
          {"gaps", gaps},
          {"unknown_hosts", unknown}};
}

}  // namespace cctl::cli
