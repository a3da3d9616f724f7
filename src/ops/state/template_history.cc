#include "ops/state/template_history.h"

#include <utility>

namespace cctl::ops {
namespace {

std::string prefixOfUses(const std::string& file) {
  return "template/" + file.substr(file.rfind('/') + 1) + "/";
}

}  // namespace

ContentHistory historyOfTemplate(const ContentMemory& memory, const ServiceName& application,
                                 const std::string& file) {
  const std::string prefix = prefixOfUses(file);
  if (const auto own = memory.entries.find(prefix + application.str()); own != memory.entries.end())
    return own->second.spec == memory.entry(specEntryOf(application)).digest ? own->second
                                                                             : memory.entry(file);
  // All uses of a file are recorded together, so this application has not had it.
  const auto other = memory.entries.lower_bound(prefix);
  const bool has_uses = other != memory.entries.end() && other->first.starts_with(prefix);
  return has_uses ? ContentHistory() : memory.entry(file);
}

void rememberTemplates(const ContentMemory& before, ContentMemory& after,
                       const TemplateDigests& templates, const ContentDigests& sent,
                       const Identity& by, WallTime at,
                       const std::function<std::string()>& commit) {
  for (const auto& [application, digests] : templates)
    for (const auto& [file, digest] : digests) {
      if (!after.entries.contains(file)) continue;  // no command has sent it yet
      ContentHistory known = historyOfTemplate(before, application, file);
      if (sent.contains(specEntryOf(application))) rememberContent(known, digest, by, at, commit);
      known.spec = after.entry(specEntryOf(application)).digest;
      after.entries[prefixOfUses(file) + application.str()] = std::move(known);
    }
}

}  // namespace cctl::ops
