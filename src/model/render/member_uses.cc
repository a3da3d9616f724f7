#include "model/render/member_uses.h"

#include "model/render/template_tags.h"

namespace cctl {

std::set<std::string> membersNamedIn(const std::vector<TemplateText>& texts,
                                     std::string_view object) {
  std::set<std::string> names;
  Problems syntax;
  for (const TemplateText& text : texts)
    for (const Tag& tag : scanTags(text.text, {}, syntax))
      if (const std::vector<std::string> parts = splitName(tag.name);
          tag.kind != TagKind::kComment && parts.size() > 1 && parts[0] == object)
        names.insert(parts[1]);
  return names;
}

bool mayUseMember(const std::vector<TemplateText>& texts, std::string_view object,
                  std::string_view member) {
  Problems syntax;
  for (const TemplateText& text : texts)
    for (const Tag& tag : scanTags(text.text, {}, syntax))
      if (const std::vector<std::string> parts = splitName(tag.name);
          tag.kind != TagKind::kComment && !parts.empty() && parts[0] == object &&
          (parts.size() == 1 || parts[1] == member))
        return true;
  return false;
}

}  // namespace cctl
