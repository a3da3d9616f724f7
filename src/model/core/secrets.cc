#include "model/core/secrets.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/escape.h"
#include "base/url.h"
#include "model/core/replacer.h"

namespace cctl {
namespace {

constexpr char kSecret[] = "(secret)", kOld[] = "(old secret)", kNew[] = "(new secret)";

bool contains(const std::vector<std::string>& values, const std::string& value) {
  return std::find(values.begin(), values.end(), value) != values.end();
}

void addSecretText(std::string text, std::vector<std::string>& values) {
  while (!text.empty() && (text.back() == '\n' || text.back() == '\r')) text.pop_back();
  if (!text.empty()) values.push_back(std::move(text));
}

}  // namespace

void addSecretValues(const Node& value, std::vector<std::string>& values) {
  for (const Node& item : value.items()) addSecretValues(item, values);
  for (const Node::Member& member : value.members()) addSecretValues(member.value, values);
  if (value.isScalar()) addSecretText(value.text(), values);
}

void addSecretValues(const Json& value, std::vector<std::string>& values) {
  if (value.is_string()) return addSecretText(value.get<std::string>(), values);
  if (value.is_structured())
    for (const Json& item : value) addSecretValues(item, values);
  else if (!value.is_null())
    addSecretText(value.dump(), values);
}

std::vector<std::string> withFilteredForms(std::vector<std::string> values) {
  for (size_t i = 0, count = values.size(); i < count; ++i)
    for (const std::string& form :
         {percentEncoded(values[i]), xmlEscaped(values[i]), jsonEscaped(values[i])})
      if (form != values[i]) values.push_back(form);
  return values;
}

std::vector<std::string> secretsFoundIn(const std::vector<std::string_view>& texts,
                                        std::vector<std::string> values) {
  values = withFilteredForms(std::move(values));
  std::erase_if(values, [&](const std::string& value) {
    return std::none_of(texts.begin(), texts.end(), [&](std::string_view text) {
      return text.find(value) != std::string_view::npos;
    });
  });
  return values;
}

std::string hideSecrets(std::string_view text, const std::vector<std::string>& values) {
  Replacer::Labels labels;
  for (const std::string& value : values)
    if (value.size() <= text.size()) labels[value] = kSecret;
  return Replacer(labels).apply(text);
}

HiddenTexts hideSecrets(std::string_view before, const std::vector<std::string>& before_values,
                        std::string_view after, const std::vector<std::string>& after_values) {
  Replacer::Labels labels;
  for (const std::string& value : after_values) labels[value] = kNew;
  for (const std::string& value : before_values)
    labels[value] = contains(after_values, value) ? kSecret : kOld;
  const Replacer replacer(labels);
  return {replacer.apply(before), replacer.apply(after)};
}

}  // namespace cctl
