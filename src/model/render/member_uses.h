// Which ports, variables or secrets some templates name, without rendering them.
#pragma once

#include <set>
#include "model/config/manifest.h"

namespace cctl {

// The NAMEs of the tags {{OBJECT.NAME}}, also of those in hidden sections.
std::set<std::string> membersNamedIn(const std::vector<TemplateText>& texts,
                                     std::string_view object);

}  // namespace cctl
