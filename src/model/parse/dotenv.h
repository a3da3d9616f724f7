// Reads the two dialects of .env files. Lines end in "\n", and errors repeat no text. Pure.
#pragma once

#include <functional>
#include <optional>
#include <set>
#include <string_view>

#include "base/result.h"
#include "model/config/secret_source.h"

namespace cctl {

using EnvironmentLookup = std::function<std::optional<std::string>(const std::string& name)>;

// As Docker Compose reads it: with quotes, comments and variables.
[[nodiscard]] Result<SecretValues> parseDotenv(std::string_view text,
                                               const EnvironmentLookup& environment);

// These two decide what is ambiguous as Compose does, where parseDotenv() refuses it. A variable
// that is not set is empty, and is added to `unset`. The error for ${NAME:?TEXT} has both words.
[[nodiscard]] Result<SecretValues> parseComposeEnv(std::string_view text,
                                                   const EnvironmentLookup& environment,
                                                   std::set<std::string>& unset);
[[nodiscard]] Result<std::string> substituteVariables(std::string_view text,
                                                      const EnvironmentLookup& environment,
                                                      std::set<std::string>& unset);

// Without a byte order mark, and with Unix line ends.
std::string plainLines(std::string_view text);

// As sops prints it: all after the first '=' is the value, and \n is its only escape.
[[nodiscard]] Result<SecretValues> parseSopsDotenv(std::string_view text);

}  // namespace cctl
