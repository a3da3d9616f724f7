// A spec: manifest + templates + version, content-addressed.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/json.h"
#include "model/config/inventory.h"

namespace cctl {

// One JSON object, {"format":1,"manifest":…,"templates":{…},"version":…}: equal for equal content,
// whatever the layout and comments of the manifest file. Only the templates it uses count.
// "false_vars" (render/variables.h) is added only if it is not empty, and "backups" only with
// `backup`. "defaults" is the manifest's Defaults; specs of 0.11.0 and older lack it. "team" is
// added if a team has deployed it.
std::string canonicalSpec(const Inventory& inventory, const Manifest& manifest,
                          const Version& version);
// 64 hex digits: sha256 of the above.
std::string specDigest(const Inventory& inventory, const Manifest& manifest,
                       const Version& version);

// A spec read back, for rendering it again.
struct Spec {
  Manifest manifest;
  std::map<std::string, Template> templates;
  Version version;
};

// Whether `digest` names a spec with the keys and templates of this manifest, whatever its
// defaults.
bool isSpecOf(const Inventory& inventory, const Manifest& manifest, const Version& version,
              const std::string& digest);
// The spec that `digest` names, if it is this manifest's with the defaults of an earlier release.
std::optional<Spec> specWithOldDefaults(const Inventory& inventory, const Manifest& manifest,
                                        const Version& version, const std::string& digest);
// Whether the two differ at most in their defaults.
bool hasSameKeys(Spec a, const Spec& b);

// kCorrupt for anything else than canonicalSpec writes; kBadInput when this build does not take
// that manifest.
[[nodiscard]] Result<Spec> parseSpec(std::string_view text);

std::string specDigest(const Spec& spec);

// `manifest` has the form of Node::canonical().
[[nodiscard]] Result<Spec> withManifest(const Spec& spec, const Json& manifest);

// Of the specs of a service or an application, whatever their version and defaults.
std::string manifestDigest(const Inventory& inventory, const ServiceName& name);

}  // namespace cctl
