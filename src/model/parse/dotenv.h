// Reads the two dialects of .env files. Lines end in "\n", and errors repeat no text. Pure.
#pragma once

#include <functional>
#include <optional>
#include <string_view>

#include "base/result.h"
#include "model/config/secret_source.h"

namespace cctl {

using EnvironmentLookup = std::function<std::optional<std::string>(const std::string& name)>;

// As Docker Compose reads it: with quotes, comments and variables.
[[nodiscard]] Result<SecretValues> parseDotenv(std::string_view text,
                                               const EnvironmentLookup& environment);

// As sops prints it: all after the first '=' is the value, and \n is its only escape.
[[nodiscard]] Result<SecretValues> parseSopsDotenv(std::string_view text);

}  // namespace cctl
