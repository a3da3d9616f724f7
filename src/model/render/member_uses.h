// Which ports, variables or secrets some templates name, without rendering them.
#pragma once

#include <set>
#include "model/config/inventory.h"

namespace cctl {

// The NAMEs of the tags {{OBJECT.NAME}}, also of those in hidden sections.
std::set<std::string> membersNamedIn(const std::vector<TemplateText>& texts,
                                     std::string_view object);
// Whether a tag names that member, or the whole object, in whose section any member can follow.
bool mayUseMember(const std::vector<TemplateText>& texts, std::string_view object,
                  std::string_view member);
// Whether they may use `services.NAME` or `members.NAME` of this dependency.
bool mayListInstances(const std::vector<TemplateText>& texts, const ServiceName& dependency);

// The templates of the config files with `reload: true`, or of those with `reload: false`.
enum class ConfigFiles { kReloaded, kReadAtStart };
std::vector<TemplateText> configTexts(const Manifest& manifest,
                                      const std::map<std::string, Template>& templates,
                                      ConfigFiles which);

}  // namespace cctl
