// Which ports, variables or secrets some templates name, without rendering them.
#pragma once

#include <set>
#include "model/config/manifest.h"

namespace cctl {

// The NAMEs of the tags {{OBJECT.NAME}}, also of those in hidden sections.
std::set<std::string> membersNamedIn(const std::vector<TemplateText>& texts,
                                     std::string_view object);
// Whether a tag names that member, or the whole object, in whose section any member can follow.
bool mayUseMember(const std::vector<TemplateText>& texts, std::string_view object,
                  std::string_view member);

}  // namespace cctl
