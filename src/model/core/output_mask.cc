#include "model/core/output_mask.h"

#include <algorithm>

#include "base/escape.h"
#include "model/core/secrets.h"

namespace cctl {
namespace {

constexpr size_t kShortestCutSecret = 16;  // a shorter match is likely to be ordinary text

// Without their indentation. Short lines, such as "}", would be found everywhere.
std::vector<std::string> valueAndItsLines(const std::string& value) {
  std::vector<std::string> parts{value};
  for (size_t at = 0; (at = value.find_first_not_of(" \t\r\n", at)) != std::string::npos;) {
    const size_t size = std::min(value.find_first_of("\r\n", at), value.size()) - at;
    if (size >= kShortestSecret && size < value.size()) parts.push_back(value.substr(at, size));
    at += size;
  }
  return parts;
}

// Some JSON writers escape more characters than they must.
std::string alsoEscaped(const std::string& json, std::string_view also) {
  std::string escaped;
  for (const char c : json) {
    if (!also.contains(c))
      escaped += c;
    else
      escaped += c == '/' ? "\\/" : fmt::format("\\u{:04x}", static_cast<unsigned char>(c));
  }
  return escaped;
}

std::vector<std::string> encodingsOf(const std::string& text) {
  std::vector<std::string> forms = withFilteredForms({text});
  forms.push_back(jsonEscaped(text, true));                    // Python
  forms.push_back(alsoEscaped(jsonEscaped(text), "<>&"));      // Go, Rails
  forms.push_back(alsoEscaped(jsonEscaped(text, true), "/"));  // PHP
  return forms;
}

Replacer::Labels formsToMask(const std::vector<std::string>& values, size_t longest_text) {
  Replacer::Labels forms;
  for (const std::string& value : values)
    for (const std::string& part : valueAndItsLines(value))
      for (std::string& form : encodingsOf(part)) {
        if (form.size() > longest_text) form.resize(longest_text + 1);
        forms.emplace(std::move(form), "(secret)");
      }
  return forms;
}

}  // namespace

OutputMask::OutputMask(const std::vector<std::string>& values, size_t longest_text)
    : replacer_(formsToMask(values, longest_text), kShortestCutSecret) {}

}  // namespace cctl
