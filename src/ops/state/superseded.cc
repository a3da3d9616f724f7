#include "ops/state/superseded.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>

#include "base/base64.h"
#include "ops/state/packed_value.h"
#include "ops/state/record_codec.h"

namespace cctl::ops {

CCTL_DESCRIBE(ContentHistory) {
  v("digest", m.digest), v("by", m.by), v("at", m.at), v("earlier", m.earlier);
  v.added("commit", m.commit), v.added("pipeline", m.pipeline), v.maybe("spec", m.spec);
}
CCTL_DESCRIBE(ContentMemory) { v("key", m.key_id), v("entries", m.entries); }

namespace {

constexpr size_t kMostEarlierContents = 50;
constexpr size_t kKeyedDigestBytes = 9;

// An older build changes an entry, and keeps the fields that it does not know. So such a field
// begins with the value of another, and is void once that has changed.
std::string sealedWith(const std::string& seal, const std::string& text) {
  return text.empty() ? "" : fmt::format("{} {}", seal, text);
}

std::string unsealed(const std::string& seal, const std::string& text) {
  return text.starts_with(seal + " ") ? text.substr(seal.size() + 1) : "";
}

JsonText encodeContentMemory(ContentMemory memory) {
  for (auto& [name, one] : memory.entries) {
    one.commit = sealedWith(one.digest, one.commit);
    one.pipeline = sealedWith(formatTime(one.at), one.pipeline);
  }
  return writeRecord(memory);
}

Result<ContentMemory> decodeContentMemory(const protocol::RegisterValue& stored) {
  CCTL_TRY(ContentMemory memory, readRecord<ContentMemory>(stored.value, "superseded"));
  for (auto& [name, one] : memory.entries) {
    one.commit = unsealed(one.digest, one.commit);
    one.pipeline = unsealed(formatTime(one.at), one.pipeline);
  }
  return memory;
}

}  // namespace

bool ContentHistory::isByPerson(const Identity& who) const {
  return by.substr(0, by.find(" (")) == fmt::format("{}@{}", who.login, who.machine);
}

// Older builds record only the job, whose URL begins with the repository's at GitHub and GitLab.
bool ContentHistory::isByPipeline(const Identity& who) const {
  return !who.pipeline.empty() &&
         (pipeline == who.pipeline || by.contains(fmt::format(" ({}/", who.pipeline)));
}

ContentHistory ContentMemory::entry(const std::string& name) const {
  const auto found = entries.find(name);
  return found == entries.end() ? ContentHistory() : found->second;
}

std::string keyedDigest(const std::string& key, const std::string& name,
                        const std::string& content) {
  const std::string text = name + '\0' + content;
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
       reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data(), nullptr);
  return base64Encode(std::string(digest.begin(), digest.begin() + kKeyedDigestBytes));
}

ContentHistories findSuperseded(const ContentMemory& memory, const ContentDigests& digests) {
  ContentHistories found;
  for (const auto& [name, digest] : digests)
    if (const auto known = memory.entries.find(name);
        known != memory.entries.end() && std::ranges::count(known->second.earlier, digest) > 0)
      found.insert(*known);
  return found;
}

void rememberContent(ContentHistory& known, const std::string& digest, const Identity& by,
                     WallTime at, const std::function<std::string()>& commit) {
  if (known.digest == digest) return;
  std::erase(known.earlier, digest);
  known.earlier.insert(known.earlier.begin(), std::exchange(known.digest, digest));
  known.earlier.resize(std::min(known.earlier.size(), kMostEarlierContents));
  known.commit = commit();
  known.by = by.text();
  known.pipeline = by.pipeline;
  known.at = at;
}

void rememberContents(ContentMemory& memory, const ContentDigests& digests, const Identity& by,
                      WallTime at, const std::function<std::string()>& commit) {
  for (const auto& [name, digest] : digests)
    rememberContent(memory.entries[name], digest, by, at, commit);
}

std::string specEntryOf(const ServiceName& name) { return "spec/" + name.str(); }

std::string supersededKey(const ServiceName& service) {
  return service.empty() ? "superseded" : "superseded/" + service.str();
}

Result<ContentMemory> unpackContentMemory(protocol::RegisterValue stored) {
  return unpackValue(std::move(stored)).and_then(decodeContentMemory);
}

Result<ContentMemory> readContentMemory(registry::Registers& registers,
                                        const ServiceName& service) {
  return registers.read(supersededKey(service)).and_then(unpackContentMemory);
}

Result<void> updateContentMemory(registry::Registers& registers, const ServiceName& service,
                                 const std::function<Result<void>(ContentMemory&)>& change) {
  const auto next = [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
    CCTL_TRY(const ContentMemory before, decodeContentMemory(stored));
    ContentMemory memory = before;
    CCTL_CHECK(change(memory));
    if (memory == before) return stored.value;
    return encodeContentMemory(memory);
  };
  CCTL_CHECK(updatePacked(registers, supersededKey(service), next));
  return {};
}

}  // namespace cctl::ops
