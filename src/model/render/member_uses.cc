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

bool mayListInstances(const std::vector<TemplateText>& texts, const ServiceName& dependency) {
  return mayUseMember(texts, "services", dependency.str()) ||
         membersNamedIn(texts, "members").contains(dependency.str());
}

std::vector<TemplateText> configTexts(const Manifest& manifest,
                                      const std::map<std::string, Template>& templates,
                                      ConfigFiles which) {
  std::vector<TemplateText> texts;
  for (const ConfigFile& file : manifest.config)
    if (const auto found = templates.find(file.template_name);
        found != templates.end() && !file.verbatim &&
        file.reloads == (which == ConfigFiles::kReloaded))
      texts.push_back({found->second.text, file.where});
  return texts;
}

}  // namespace cctl
