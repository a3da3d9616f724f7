#include "model/render/shell_variables.h"

#include <optional>

#include "model/parse/reader.h"

namespace cctl {
namespace {

// `at` is the offset of a "${".
std::optional<ShellVariable> shellVariableAt(std::string_view text, size_t at) {
  const size_t end = text.find_first_of(":}", at);
  if (end == std::string_view::npos) return std::nullopt;
  const std::string name(text.substr(at + 2, end - at - 2));
  if (!isEnvironmentName(name)) return std::nullopt;
  return ShellVariable{name, text[end] == ':' && !text.substr(end).starts_with(":?")};
}

}  // namespace

std::vector<ShellVariable> shellVariablesIn(std::string_view text) {
  std::vector<ShellVariable> found;
  for (size_t at = text.find("${"); at != std::string_view::npos; at = text.find("${", at + 2))
    if (auto variable = shellVariableAt(text, at)) found.push_back(std::move(*variable));
  return found;
}

std::string withLiteralShellVariables(std::string text) {
  for (size_t at = text.find("${"); at != std::string::npos; at = text.find("${", at + 2))
    if (shellVariableAt(text, at)) text.insert(at + 1, "{{! as is}}");
  return text;
}

}  // namespace cctl
