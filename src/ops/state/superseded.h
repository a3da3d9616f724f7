// The registers `superseded` and superseded/S: the current and earlier contents of the inventory's
// files, and of a service's secrets. They hold only keyed digests, and hosts keep the key.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/clock.h"
#include "model/core/names.h"
#include "ops/state/identity.h"
#include "registry/register.h"

namespace cctl::ops {

struct ContentHistory {
  std::string digest{};  // empty: the file is absent
  std::string by{};
  WallTime at{};
  std::vector<std::string> earlier{};  // newest first
  std::string commit{};                // a git commit that has the current content, if one is known
  std::string pipeline{};              // see Identity
  std::string spec{};                  // see template_history.h

  // The same login on the same machine, in any job.
  bool isByPerson(const Identity& who) const;
  bool isByPipeline(const Identity& who) const;
  bool operator==(const ContentHistory&) const = default;
};
using ContentHistories = std::map<std::string, ContentHistory>;  // by name

struct ContentMemory {
  std::string key_id{};
  ContentHistories entries{};

  ContentHistory entry(const std::string& name) const;  // an empty one if there is none
  bool operator==(const ContentMemory&) const = default;
};

using ContentDigests = std::map<std::string, std::string>;  // by name

std::string keyedDigest(const std::string& key, const std::string& name,
                        const std::string& content);

// Pure. Those of `digests` that the cluster has had, and has replaced.
ContentHistories findSuperseded(const ContentMemory& memory, const ContentDigests& digests);
// Pure. Makes them the current contents.
void rememberContent(ContentHistory& known, const std::string& digest, const Identity& by,
                     WallTime at, const std::function<std::string()>& commit);
void rememberContents(ContentMemory& memory, const ContentDigests& digests, const Identity& by,
                      WallTime at, const std::function<std::string()>& commit);

// The entry for the manifest of a service or an application together with its templates.
std::string specEntryOf(const ServiceName& name);

// The empty name stands for the inventory's files.
std::string supersededKey(const ServiceName& service);
[[nodiscard]] Result<ContentMemory> unpackContentMemory(protocol::RegisterValue stored);
[[nodiscard]] Result<ContentMemory> readContentMemory(registry::Registers& registers,
                                                      const ServiceName& service);
[[nodiscard]] Result<void> updateContentMemory(
    registry::Registers& registers, const ServiceName& service,
    const std::function<Result<void>(ContentMemory&)>& change);

}  // namespace cctl::ops
