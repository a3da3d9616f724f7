#include "release/sshsig.h"

#include "base/base64.h"
#include "base/ssh_wire.h"

namespace cctl::release {
namespace {

constexpr std::string_view kArmorBegin = "-----BEGIN SSH SIGNATURE-----";
constexpr std::string_view kArmorEnd = "-----END SSH SIGNATURE-----";
constexpr std::string_view kMagic = "SSHSIG";
constexpr uint32_t kSigVersion = 1;
constexpr std::string_view kHash = "sha512";  // what ssh-keygen uses
constexpr size_t kLineWidth = 70;
// Also a mail's quotation marks, and the bytes of a no-break space.
constexpr std::string_view kArmorBlank = " \t\r\n>\xc2\xa0";

Result<std::string> dearmor(std::string_view saved) {
  if (saved.size() > kMaxSignatureFile)
    return fail(Code::kBadInput, "too long for a signature: {} bytes at most", kMaxSignatureFile);
  // The armor is ASCII, to which UTF-16 adds only zero bytes.
  std::string text(saved);
  std::erase(text, '\0');
  const size_t mark = text.find(kArmorBegin);
  if (mark == std::string::npos)
    return fail(Code::kBadInput, "no signature: it has no line \"{}\"", kArmorBegin);
  const size_t begin = mark + kArmorBegin.size();
  const size_t end = text.find(kArmorEnd, begin);
  if (end == std::string::npos)
    return fail(Code::kBadInput, "the signature is cut short: the closing \"{}\" is missing",
                kArmorEnd);
  if (text.find(kArmorBegin, end) != std::string::npos)
    return fail(Code::kBadInput, "it has several signatures; save each in a file of its own");
  std::string base64 = text.substr(begin, end - begin);
  std::erase_if(base64, [](char c) { return kArmorBlank.find(c) != std::string_view::npos; });
  auto blob = base64Decode(base64);
  if (!blob) return fail(Code::kBadInput, "the signature is damaged: it is not base64");
  return std::move(*blob);
}

std::string armored(std::string_view blob) {
  const std::string base64 = base64Encode(blob);
  std::string text = std::string(kArmorBegin) + "\n";
  for (size_t at = 0; at < base64.size(); at += kLineWidth)
    text += base64.substr(at, kLineWidth) + "\n";
  return text + std::string(kArmorEnd) + "\n";
}

// What the key signs, instead of the message itself.
std::string signedData(std::string_view name_space, std::string_view hash,
                       std::string_view message) {
  std::string data(kMagic);
  putString(data, name_space);
  putString(data, "");  // reserved
  putString(data, hash);
  putString(data, hashBytes(hash, message));
  return data;
}

std::string encode(const SshSignature& signature) {
  std::string blob(kMagic);
  putNumber(blob, kSigVersion);
  putString(blob, signature.key.blob);
  putString(blob, signature.name_space);
  putString(blob, "");  // reserved
  putString(blob, signature.hash);
  putString(blob, signature.signature);
  return blob;
}

}  // namespace

std::string plainSignature(std::string text) {
  const Result<std::string> blob = dearmor(text);
  return blob ? armored(*blob) : std::move(text);
}

Result<SshSignature> parseSshSignature(std::string_view text) {
  CCTL_TRY(const std::string blob, dearmor(text));
  if (!blob.starts_with(kMagic)) return fail(Code::kBadInput, "this is no SSH signature");
  WireReader reader(std::string_view(blob).substr(kMagic.size()));
  const uint32_t version = reader.number();
  if (!reader.failed() && version != kSigVersion)
    return fail(Code::kBadInput, "a signature of format {}, and this build knows format {} only",
                version, kSigVersion);
  const std::string_view key = reader.string();
  SshSignature signature;
  signature.name_space = reader.string();
  reader.string();  // reserved: ignored, as PROTOCOL.sshsig asks
  signature.hash = reader.string();
  signature.signature = reader.string();
  if (reader.failed() || !reader.rest().empty())
    return fail(Code::kBadInput, "the signature is cut short or damaged");
  if (signature.hash != "sha256" && signature.hash != "sha512")
    return fail(Code::kBadInput, "its hash is neither sha256 nor sha512");
  CCTL_TRY(signature.key, parseSshPublicKey(key));
  return signature;
}

Result<void> verifySshSignature(const SshSignature& signature, std::string_view message,
                                std::string_view name_space) {
  if (signature.name_space != name_space)
    return fail(Code::kRefused,
                "it was made for another purpose (namespace \"{}\"): sign with "
                "`ssh-keygen -Y sign -n {}`",
                signature.name_space, name_space);
  return verifySshSignature(signature.key,
                            signedData(signature.name_space, signature.hash, message),
                            signature.signature);
}

Result<std::string> signSsh(std::string_view public_blob, const SignFunction& sign,
                            std::string_view message, std::string_view name_space) {
  SshSignature signature;
  CCTL_TRY(signature.key, parseSshPublicKey(public_blob));
  signature.name_space = name_space;
  signature.hash = kHash;
  CCTL_TRY(signature.signature, sign(signedData(name_space, kHash, message)));
  const std::string text = armored(encode(signature));
  CCTL_TRY(const SshSignature read, parseSshSignature(text));
  if (auto good = verifySshSignature(read, message, name_space); !good)
    return fail(good.error().context("the signature returned by the signer"));
  return text;
}

}  // namespace cctl::release
