// Reads the value of a secret from its source on this machine.
#pragma once

#include <string>

#include "model/config/secret_source.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Relative files and commands start from the inventory's directory. A file or command that gives a
// single line loses its line end. kBadInput names the secret and its source, and never shows the
// value. Each source is read at most once per command.
[[nodiscard]] Result<std::string> readSecret(Operation& operation, const std::string& name,
                                             const SecretSource& source);

// The same before there is an operation. It gives no warning, and a command gets no terminal.
[[nodiscard]] Result<std::string> readSecret(const std::string& name, const SecretSource& source,
                                             const std::string& directory,
                                             const CancelToken* cancel);

// The same for several secrets, whose sources are read once for each `access`.
[[nodiscard]] Result<std::string> readSecret(const SecretAccess& access, const std::string& name,
                                             const SecretSource& source,
                                             const std::string& directory,
                                             const CancelToken* cancel);

// Reads a secret for a command that can do without it. It reads only variables and regular files,
// because a command or a named pipe may wait for a person.
[[nodiscard]] Result<std::string> readSecretAtHand(const std::string& name,
                                                   const SecretSource& source,
                                                   const std::string& directory);

// Describes characters that an editor or a shell may have added to a one-line value unseen. Empty
// if there are none.
std::string_view invisiblePartOf(std::string_view value);

}  // namespace cctl::ops
