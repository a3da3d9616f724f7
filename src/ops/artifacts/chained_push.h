// What a push to one host (push.h) must know of the chain that the host is in (chain.h).
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "ops/artifacts/pack_cache.h"
#include "ops/core/operation.h"

namespace cctl::ops {

struct ChosenPack {
  const Pack& pack;
  PackEffort effort;
  uint64_t unpacked_size;
  const std::vector<uint32_t>& files;  // their indices in the release
};

// The lines of the file list that a host gets with the chain's pack.
struct PackedList {
  std::string digest{};           // empty: none
  std::vector<uint32_t> files{};  // sorted
};

struct ChainedPush {
  const Operation& operation;  // the push's own, so that the chain can cancel it
  // Each push passes its form to `on_choice` before it sends. Null means raw files. The first push
  // chooses for all hosts, and its call blocks until it is the host's turn.
  size_t hosts = 0;
  bool crosses_zones = false;
  std::function<Result<void>(const ChosenPack*)> on_choice{};
  // The later pushes use the same effort, so that they get the same pack.
  std::optional<PackEffort> effort{};
  const PackedList* packed_list = nullptr;
  // How much of the pack the host had before it fetched from others; nullopt if it has not fetched.
  std::function<std::optional<uint64_t>()> stored_before{};
};

}  // namespace cctl::ops
