// Runs one chain (chain.h): follows the hosts' reports, carries out the moves of chain_order.h, and
// installs the release on each host as soon as that has the pack.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "ops/artifacts/chain_order.h"
#include "ops/artifacts/push.h"

namespace cctl::ops {

// Whether it saves the sender enough, if each of `hosts` needs `bytes`.
constexpr bool isWorthAChain(uint64_t bytes, size_t hosts) {
  return hosts > 1 && bytes * (hosts - 1) >= (2U << 20U);
}

struct ChainMember {
  HostConnection* host = nullptr;
  ServiceName service;  // under which it stores the pack
  ChainHost place;
};

struct ChainStaging {
  // Fails if the host cannot run the release.
  std::function<Result<protocol::OfferReply>(HostConnection&)> offer;
  std::function<Result<PushOutcome>(HostConnection&, Relay, const ChainedPush&)> install;
  bool has_sequel = false;  // further hosts may get the release soon, so one host keeps its pack
};

struct ChainSetting {
  const ChainStaging& staging;
  bool has_leader = false;
  std::string only_pack{};  // if set, the chain does not begin with a pack of another ID
};

struct ChainEnd {
  std::optional<ReleaseSource::Holder> holder{};
  bool has_first_failed = false;  // before it chose a pack, so no other host was tried
  bool is_locked = false;         // the first host is in the chain of another command
};

// `members` are in the order of the chain. At least two of them lack the release.
ChainEnd runChain(Operation& operation, const std::vector<ChainMember>& members,
                  const ChainSetting& setting);

}  // namespace cctl::ops
