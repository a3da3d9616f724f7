// Tags that would show a secret to other users of a host, or that its value would break out of.
// Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/config/inventory.h"
#include "model/core/secrets.h"

namespace cctl {

// A command of the manifest, such as `run`, a check or a hook, with a secret that lacks `| raw`.
struct SecretInArguments {
  const std::vector<TemplateText>* command = nullptr;
  std::string what;    // "`run`", or "a check or a hook"
  std::string secret;  // the first
};
std::vector<SecretInArguments> findSecretsInArguments(const Manifest& manifest);

struct BrokenTag {
  std::string file;    // the template
  std::string secret;  // its name
  std::string filter;  // that would escape the value
  bool operator==(const BrokenTag&) const = default;
};
// The tags without a filter whose value would end a string in double quotes, or be markup in XML.
std::vector<BrokenTag> findBrokenTags(const Manifest& manifest,
                                      const std::map<std::string, Template>& templates,
                                      const SecretValues& values);

}  // namespace cctl
