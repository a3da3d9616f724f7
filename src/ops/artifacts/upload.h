// Sends bytes to a shim within the bandwidth limit and a bound on memory, and measures links.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "ops/artifacts/pack_writer.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Large releases over slow lines: what ends a push that is stuck is the link's own dead-peer check.
Deadline transferDeadline();

// The hosts that get one release.
struct Receivers {
  size_t all = 1;
  size_t at_once = 1;
};

// Whether compressing `bytes` is worth its time. They must be many. Then it is for eight or more
// hosts, which share the work, and if this host's share of the link is below 100 Mbit/s.
[[nodiscard]] Result<bool> isWorthCompressing(HostConnection& host, uint64_t bytes, Receivers hosts,
                                              const CancelToken* cancel);

// The same for the first host of a chain, whose pack all `hosts` get. nullopt: raw files, and no
// chain. A chain across zones is as slow as the links between them, which are not measured.
struct ChainReceivers {
  size_t hosts = 2;
  bool crosses_zones = false;
  bool needs_pack = false;  // on any link
};
[[nodiscard]] Result<std::optional<PackEffort>> chooseEffortForChain(HostConnection& first,
                                                                     uint64_t bytes,
                                                                     ChainReceivers chain,
                                                                     const CancelToken* cancel);

// Sends `bytes` of noise, and returns the rate at which they arrived, in bytes per second.
[[nodiscard]] Result<uint64_t> measureLink(HostConnection& host, size_t bytes,
                                           const CancelToken* cancel);

// The data of one request.
class Sender {
 public:
  // `at_once` senders run in parallel. `total` is for progress reports. The references must outlive
  // it.
  Sender(const Operation& operation, HostConnection& host, ShimClient::Upload& upload,
         size_t at_once, uint64_t total);

  // Sends `size` bytes of the file, from `offset`.
  [[nodiscard]] Result<void> send(int fd, uint64_t offset, uint64_t size);

 private:
  [[nodiscard]] Result<void> waitForTurn(uint64_t bytes);

  const Operation& operation_;
  HostConnection& host_;
  ShimClient::Upload& upload_;
  uint64_t window_;  // bytes that may be queued
  uint64_t total_;
  uint64_t sent_ = 0;
  uint64_t queued_ = 0;
  std::string buffer_;
};

}  // namespace cctl::ops
