#include "model/config/secret_source.h"

#include <algorithm>

namespace cctl {

std::string SecretSource::text() const {
  if (kind == Kind::kEntry) {
    std::vector<std::string> texts;
    for (const SecretSource& one : collections)
      if (std::ranges::count(texts, one.text()) == 0) texts.push_back(one.text());
    return fmt::format("{}", fmt::join(texts, " or "));
  }
  if (kind == Kind::kCommand) return fmt::format("command `{}`", fmt::join(command, " "));
  return fmt::format("{} {}", kind == Kind::kEnv ? "environment variable" : "file", name);
}

}  // namespace cctl
