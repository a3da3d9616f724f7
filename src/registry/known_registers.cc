#include "registry/known_registers.h"

#include <utility>

#include "registry/acceptor.h"

namespace cctl::registry {
namespace {

// A master runs for months, and would otherwise keep every register that it has ever read.
constexpr size_t kMostKnownBytes = 24U << 20;

size_t bytesOfEntry(const std::string& key, const KnownRegisters::Entry& entry) {
  constexpr size_t kOverhead = 300;
  return kOverhead + key.size() + (entry.state ? entry.state->value.text.size() : 0);
}

}  // namespace

KnownRegisters::Entry KnownRegisters::find(const std::string& key) const {
  const auto found = entries_.find(key);
  return found == entries_.end() ? Entry() : found->second;
}

ListedKeys KnownRegisters::listing(const std::string& prefix) const {
  ListedKeys keys;
  for (auto at = entries_.lower_bound(prefix);
       at != entries_.end() && at->first.starts_with(prefix); ++at)
    if (!at->second.accepted.isNone())
      keys.push_back({at->first, at->second.accepted, at->second.present});
  return keys;
}

// The ballot of an imported value is not random, so two values could share it.
void KnownRegisters::noteDecided(const std::string& key, const protocol::Ballot& accepted,
                                 const protocol::RegisterState& state) {
  const Entry known = find(key);
  if (isImport(accepted) || accepted < known.accepted) return;
  if (accepted == known.accepted && known.state) return;
  put(key,
      {accepted, !state.value.isNull(), std::make_shared<const protocol::RegisterState>(state)});
}

void KnownRegisters::noteListed(const protocol::ListedKey& listed) {
  if (!isImport(listed.accepted) && listed.accepted > find(listed.key).accepted)
    put(listed.key, {listed.accepted, listed.present});
}

void KnownRegisters::put(const std::string& key, Entry entry) {
  if (bytes_ > kMostKnownBytes) *this = {};
  if (const auto old = entries_.extract(key)) bytes_ -= bytesOfEntry(key, old.mapped());
  bytes_ += bytesOfEntry(key, entry);
  entries_.emplace(key, std::move(entry));
}

}  // namespace cctl::registry
