// What one process has last seen of each register, and under which ballot.
//
// It saves bytes, and never replaces a quorum. One ballot stands for one value. So a read still
// asks a quorum for the accepted ballot, and takes the value from here only if that ballot is the
// same.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "protocol/acceptor.h"
#include "registry/listing_digests.h"

namespace cctl::registry {

// Not thread-safe: it is part of a View.
class KnownRegisters {
 public:
  struct Entry {
    protocol::Ballot accepted{};
    bool present = false;
    std::shared_ptr<const protocol::RegisterState> state{};  // null: only a listing has shown it
  };

  Entry find(const std::string& key) const;
  ListedKeys listing(const std::string& prefix) const;

  void noteDecided(const std::string& key, const protocol::Ballot& accepted,
                   const protocol::RegisterState& state);
  void noteListed(const protocol::ListedKey& listed);

 private:
  void put(const std::string& key, Entry entry);

  std::map<std::string, Entry> entries_;
  size_t bytes_ = 0;
};

}  // namespace cctl::registry
