#include "cli/format/links_text.h"

#include <algorithm>
#include <tuple>

#include "base/text.h"
#include "model/render/links.h"

namespace cctl::cli {
namespace {

std::string linkNote(const protocol::LinkStatus& link) {
  if (!link.problem.empty() || link.connected == 0) return link.problem;
  return fmt::format("{:.0f}% cross zones",
                     100 * static_cast<double>(link.crossed) / static_cast<double>(link.connected));
}

}  // namespace

std::string linksText(const std::map<HostName, Result<ops::HostReport>>& reports,
                      const Painter& painter, bool all) {
  std::vector<std::pair<const protocol::LinkStatus*, HostName>> rows;
  for (const auto& [host, report] : reports)
    if (report)
      for (const protocol::LinkStatus& link : report->status.links) rows.emplace_back(&link, host);
  const std::string only_link =
      rows.size() != 1 ? ""
                       : fmt::format(", {}.{} at {}:{}", rows[0].first->service,
                                     rows[0].first->name, kLinkHost, rows[0].first->local_port);
  const size_t folded = std::erase_if(rows, [&](const auto& row) {
    return !all && row.first->problem.empty() && row.first->endpoints > 0 &&
           row.first->waiting == 0;
  });
  std::string summary = folded == 0 ? ""
                                    : fmt::format("{}{}; -v lists all links\n",
                                                  counted(folded, "healthy link"), only_link);
  if (rows.empty()) return summary;
  std::stable_sort(rows.begin(), rows.end(), [](const auto& a, const auto& b) {
    return std::tie(a.first->service, a.first->name) < std::tie(b.first->service, b.first->name);
  });
  Table table({"LINK", "HOST", "ADDRESS", "TO", "ENDPOINTS", "OPEN", "WAITING", "FAILED", "NOTE"},
              {"ADDRESS", "ENDPOINTS"});
  for (const auto& [link, host] : rows) {
    const Style healthy = link->endpoints == 0 ? Style::kWarn : Style::kPlain;
    table.add({fmt::format("{}.{}", link->service, link->name), host.str(),
               fmt::format("{}:{}", kLinkHost, link->local_port), link->target,
               std::to_string(link->endpoints), std::to_string(link->open),
               std::to_string(link->waiting), std::to_string(link->failed), linkNote(*link)},
              link->problem.empty() ? healthy : Style::kBad);
  }
  return "\n" + table.text(painter) + summary;
}

}  // namespace cctl::cli
