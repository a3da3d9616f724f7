#include "ops/doctor/port_overlaps.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "base/split.h"
#include "model/parse/schema.h"

namespace cctl::ops {
namespace {

// Whether ip_local_reserved_ports, such as "8080,21000-29999", has the range in one piece.
bool isReserved(std::string_view reserved, int first, int last) {
  return std::ranges::any_of(splitAt(reserved, ","), [&](std::string_view part) {
    const size_t dash = part.find('-');
    const auto low = parseInteger(part.substr(0, dash));
    const auto high = dash == std::string_view::npos ? low : parseInteger(part.substr(dash + 1));
    return low && high && *low <= first && last <= *high;
  });
}

bool mayGoToConnections(int first, int last, const protocol::DoctorReply& reply) {
  first = std::max<int>(first, reply.local_port_low);
  last = std::min<int>(last, reply.local_port_high);
  return first <= last && !isReserved(reply.local_ports_reserved, first, last);
}

std::vector<std::string> fixedPortsAtRisk(const std::vector<const Manifest*>& services,
                                          const protocol::DoctorReply& reply) {
  std::set<int> ports;
  for (const Manifest* manifest : services)
    for (const Port& port : manifest->ports)
      if (port.fixed && mayGoToConnections(*port.fixed, *port.fixed, reply))
        ports.insert(*port.fixed);
  std::vector<std::string> names;
  names.reserve(ports.size());
  for (const int number : ports) names.push_back(std::to_string(number));
  return names;
}

}  // namespace

std::vector<Finding> findPortOverlaps(const HostName& host, const PortRange& pool,
                                      const std::vector<const Manifest*>& services,
                                      const protocol::DoctorReply& reply) {
  const bool is_pool_at_risk = mayGoToConnections(pool.first, pool.last, reply);
  const std::vector<std::string> fixed = fixedPortsAtRisk(services, reply);
  std::vector<std::string> reserved;
  if (!reply.local_ports_reserved.empty()) reserved.push_back(reply.local_ports_reserved);
  if (is_pool_at_risk) reserved.push_back(fmt::format("{}-{}", pool.first, pool.last));
  reserved.append_range(fixed);

  std::vector<Finding> findings;
  const auto add = [&](Trouble trouble, std::vector<std::string> names) {
    findings.push_back({host, trouble, Level::kWarning, fmt::to_string(fmt::join(reserved, ",")),
                        std::move(names), static_cast<uint64_t>(reply.local_port_low),
                        static_cast<uint64_t>(reply.local_port_high)});
  };
  if (is_pool_at_risk) add(Trouble::kPortsOverlap, {});
  if (!fixed.empty()) add(Trouble::kFixedPortOverlap, fixed);
  return findings;
}

}  // namespace cctl::ops
