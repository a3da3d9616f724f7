// Creates the SSH keys of an installed master.
#pragma once

#include <string>

#include "base/result.h"

namespace cctl::ssh {

enum class KeyKind { kEd25519, kEcdsa };

// Generates a key at `path`, with mode 0600, unless the file exists. Returns the public key as
// "ssh-ed25519 BASE64" or "ecdsa-sha2-nistp256 BASE64".
[[nodiscard]] Result<std::string> ensureKeyPair(const std::string& path, KeyKind kind);

// The path of a master's second key, which it offers if sshd refuses the first.
std::string ecdsaKeyBeside(const std::string& first_key);

}  // namespace cctl::ssh
