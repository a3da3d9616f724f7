#include "transport/key_pair.h"

#include "base/base64.h"
#include "base/file.h"
#include "transport/keys.h"
#include "transport/session.h"

namespace cctl::ssh {
namespace {

Result<void> generateKeyFile(const std::string& path, KeyKind kind) {
  ssh_key generated = nullptr;
  const auto type = kind == KeyKind::kEcdsa ? SSH_KEYTYPE_ECDSA_P256 : SSH_KEYTYPE_ED25519;
  if (ssh_pki_generate(type, 0, &generated) != SSH_OK)
    return fail(Code::kError, "{}: libssh cannot generate the key", path);
  const KeyPtr key(generated);
  char* exported = nullptr;
  if (ssh_pki_export_privkey_base64(key.get(), nullptr, nullptr, nullptr, &exported) != SSH_OK)
    return fail(Code::kError, "{}: libssh cannot export the key", path);
  const std::string text = exported;
  ssh_string_free_char(exported);
  return replaceFile(path, text, 0600);
}

}  // namespace

Result<std::string> ensureKeyPair(const std::string& path, KeyKind kind) {
  CCTL_CHECK(initLibssh());
  if (!exists(path)) CCTL_CHECK(generateKeyFile(path, kind));
  const KeyFile file = readKeyFile(path);
  if (file.state != KeyFile::State::kPlain)
    return fail(Code::kFailed, "the key {} cannot be used; delete it to get a new one. {}", path,
                file.problem);
  return (kind == KeyKind::kEcdsa ? "ecdsa-sha2-nistp256 " : "ssh-ed25519 ") +
         base64Encode(file.public_blob);
}

std::string ecdsaKeyBeside(const std::string& first_key) {
  return first_key.substr(0, first_key.rfind('/') + 1) + "id_ecdsa";
}

}  // namespace cctl::ssh
