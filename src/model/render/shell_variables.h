// ${NAME} in a value of `env`, which Compose and systemd would expand. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cctl {

struct ShellVariable {
  std::string name;
  bool has_default = false;  // ${NAME:default}, as Spring has it and expands it by itself
};
// Each ${NAME} in a text. Nothing expands it.
std::vector<ShellVariable> shellVariablesIn(std::string_view text);

// Escapes each ${NAME}, so that the template renders it literally.
std::string withLiteralShellVariables(std::string text);

}  // namespace cctl
