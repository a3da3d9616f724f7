#include "serve/api/link_totals.h"

#include <tuple>

namespace cctl::serve {

std::vector<LinkTotal> totalLinks(
    const std::map<HostName, std::vector<protocol::LinkStatus>>& by_host) {
  std::map<std::tuple<std::string, std::string, std::string>, LinkTotal> totals;
  for (const auto& [host, links] : by_host)
    for (const protocol::LinkStatus& link : links) {
      LinkTotal& total = totals
                             .try_emplace({link.service, link.name, link.target},
                                          LinkTotal{link.service, link.name, link.target})
                             .first->second;
      total.hosts.insert(host);
      total.open += link.open;
      total.waiting += link.waiting;
      total.failed += link.failed;
      if (!link.problem.empty())
        total.problems.push_back(fmt::format("{}: {}", host, link.problem));
    }
  std::vector<LinkTotal> sorted;
  for (auto& [key, total] : totals) sorted.push_back(std::move(total));
  return sorted;
}

}  // namespace cctl::serve
