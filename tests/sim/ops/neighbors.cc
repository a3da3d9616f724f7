#include "sim/ops/neighbors.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "protocol/diagnostics.h"

namespace cctl::opsim {

std::optional<Answer> probeNeighbor(World& world, const FakeHost& from, const Json& request) {
  const std::string op = request.value("op", "");
  const bool is_witness = op == protocol::opOf<protocol::WitnessRequest>();
  if (!is_witness && (op != protocol::opOf<protocol::ReachRequest>() || from.handlers.contains(op)))
    return std::nullopt;
  const auto target = std::ranges::find(world.hosts, request.value("address", ""),
                                        [](const auto& one) { return one.second.address; });
  const bool is_alive =
      target != world.hosts.end() && target->second.powered && !target->second.cut;
  Answer answer;
  if (is_witness)
    answer.reply = protocol::encodeReply(protocol::WitnessReply{
        is_alive ? protocol::WitnessResult::kBanner : protocol::WitnessResult::kSilent});
  else if (target == world.hosts.end() || target->first == from.name)
    return std::nullopt;
  else if (is_alive)
    return target->second.handle(request, world.wall(), world.programs);
  else
    answer.reply = protocol::encodeReply(protocol::ReachReply());
  return answer;
}

}  // namespace cctl::opsim
