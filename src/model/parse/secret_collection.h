// Reads the text that `secrets_from` names, in one of its formats. Pure.
#pragma once

#include <string_view>

#include "model/parse/dotenv.h"

namespace cctl {

// kBadInput gives the number of a line that is invalid or ambiguous. It repeats nothing of the
// text, because any part of it may belong to a value.
[[nodiscard]] Result<SecretValues> parseSecretCollection(std::string_view text, SecretFormat format,
                                                         const EnvironmentLookup& environment);

// For a source without `format`: another format that its text fits, and in which `name` does not
// have the `guessed` value. Empty if there is none.
std::string_view rivalSecretFormat(const SecretSource& source, std::string_view text,
                                   const std::string& name, const std::string& guessed);

}  // namespace cctl
