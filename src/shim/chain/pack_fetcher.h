// Appends to a pack what the previous host of a chain sends.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "protocol/chain.h"
#include "shim/chain/hop.h"

namespace cctl::shim {

class PackFetcher {
 public:
  struct Callbacks {
    std::function<void()> on_growth;
    std::function<void()> on_news;  // it has connected, failed or finished
  };

  // The references must outlive it.
  PackFetcher(EventLoop& loop, const ChainPack& pack, Callbacks callbacks);

  // Ends any earlier connection. It never connects again by itself.
  void fetch(const protocol::ChainFetchRequest& request);
  // Without the port.
  protocol::ChainReport report() const;

 private:
  [[nodiscard]] Result<void> connect(const protocol::ChainFetchRequest& request);
  [[nodiscard]] Result<void> receive();
  [[nodiscard]] Result<void> append();
  void giveUpIn(Millis time);
  void endOnError(const Result<void>& result);

  EventLoop& loop_;
  const ChainPack& pack_;
  Callbacks callbacks_;
  std::optional<Hop> hop_;
  protocol::ChainReport state_;
  uint64_t offset_ = 0;  // of the next byte of the connection
  std::string content_;
};

}  // namespace cctl::shim
