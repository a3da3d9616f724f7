// The registers of the cluster as operations see them: read, compare-and-set by revision, list.
// What is behind the interface (one durable store for now) is nobody else's business.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "protocol/register_value.h"

namespace cctl::registry {

// How many of the last writers a register remembers.
inline constexpr size_t kRecent = 8;

// Registers that are read together. Name the keys that probably exist below a prefix too: those
// that only its listing reveals can take a second round trip.
struct ReadSet {
  std::set<std::string> keys{};
  std::set<std::string> prefixes{};
  // Those of `keys` that the caller is about to write. That saves each write a round trip, but
  // costs another writer one, so never poll with it.
  std::set<std::string> to_write{};
};
using RegisterValues = std::map<std::string, protocol::RegisterValue>;

// Thread-safe; every call blocks until decided. Errors: kNoQuorum when nothing could be decided
// (surely not done), kUnknownOutcome when a write was sent and no answer came.
class Registers {
 public:
  virtual ~Registers() = default;
  [[nodiscard]] virtual Result<protocol::RegisterValue> read(const std::string& key) = 0;
  // `swapped` false: the register held another revision, which is returned.
  [[nodiscard]] virtual Result<protocol::RegisterWriteReply> write(const std::string& key,
                                                                   uint64_t expected,
                                                                   JsonText value) = 0;
  [[nodiscard]] virtual Result<std::vector<std::string>> list(const std::string& prefix) = 0;
  // Has every key, and all that list() gives for the prefixes. Each value is as current as that of
  // read(), but they are read in no particular order.
  [[nodiscard]] virtual Result<RegisterValues> readAll(const ReadSet& wanted);
  // A value that the register has had, and probably still has. It is only good for a write, whose
  // compare-and-set proves it.
  virtual std::optional<protocol::RegisterValue> lastSeen(const std::string& /*key*/) {
    return std::nullopt;
  }
  // How many calls are worth making at a time.
  virtual size_t concurrency() const { return 16; }
};

// Reads, lets `change` make the next value, writes; again from the start when another writer was
// faster, at most 20 times (then kConflict). `change` returns an error to stop. Returns what
// stands. It skips the read if `change` makes a new value of lastSeen().
[[nodiscard]] Result<protocol::RegisterValue> update(
    Registers& registers, const std::string& key,
    const std::function<Result<JsonText>(const protocol::RegisterValue&)>& change);

}  // namespace cctl::registry
