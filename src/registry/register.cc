#include "registry/register.h"

#include <utility>

namespace cctl::registry {
namespace {

// Writes `next` over a value that may be outdated. Nullopt if there is nothing to write: only a
// read can justify a refusal, or that nothing changes.
Result<std::optional<protocol::RegisterWriteReply>> writeUnread(Registers& registers,
                                                                const std::string& key,
                                                                const protocol::RegisterValue& seen,
                                                                Result<JsonText> next) {
  if (!next || *next == seen.value) return std::nullopt;
  auto reply = registers.write(key, seen.revision, std::move(*next));
  if (reply) return std::move(*reply);
  // If many others have written since `seen`, the register cannot prove that this write has failed.
  if (reply.error().code == Code::kUnknownOutcome)
    if (const auto now = registers.read(key); now && now->revision > seen.revision + kRecent)
      return protocol::RegisterWriteReply{false, *now};
  return fail(reply.error());
}

}  // namespace

Result<RegisterValues> Registers::readAll(const ReadSet& wanted) {
  std::set<std::string> keys = wanted.keys;
  for (const std::string& prefix : wanted.prefixes) {
    CCTL_TRY(const std::vector<std::string> listed, list(prefix));
    keys.insert(listed.begin(), listed.end());
  }
  RegisterValues values;
  for (const std::string& key : keys) {
    CCTL_TRY(values[key], read(key));
  }
  return values;
}

Result<protocol::RegisterValue> update(
    Registers& registers, const std::string& key,
    const std::function<Result<JsonText>(const protocol::RegisterValue&)>& change) {
  std::optional<protocol::RegisterWriteReply> first;
  if (const auto seen = registers.lastSeen(key)) {
    CCTL_TRY(first, writeUnread(registers, key, *seen, change(*seen)));
  }
  if (first && first->swapped) return first->current;
  CCTL_TRY(protocol::RegisterValue current, first ? first->current : registers.read(key));
  for (int attempt = 0; attempt < 20; ++attempt) {
    CCTL_TRY(JsonText next, change(current));
    if (current.revision != 0 && next == current.value) return current;
    CCTL_TRY(protocol::RegisterWriteReply reply,
             registers.write(key, current.revision, std::move(next)));
    if (reply.swapped) return reply.current;
    current = std::move(reply.current);
  }
  return fail(Code::kConflict, "{}: others kept changing it; run the command again", key);
}

}  // namespace cctl::registry
