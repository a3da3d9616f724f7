#include "shim/logs/past_secrets.h"

#include <algorithm>

#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"
#include "shim/decide/redaction.h"

namespace cctl::shim {
namespace {

constexpr std::string_view kSecretSeparator("\0", 1);

std::string pastSecretsFile(const std::string& root, const protocol::InstanceRef& ref) {
  return paths::join(paths::instanceDir(root, ref.service, ref.index), "past-secrets");
}

// It has the state of a log whose secrets are all in that file, and is void once a later instance
// has written there.
std::string formerLogMark(const std::string& root, const protocol::InstanceRef& ref) {
  return paths::join(paths::instanceDir(root, ref.service, ref.index), "plain-log");
}

// Reading a long one would hold up the supervisor.
std::optional<std::string> readIfShort(LogFile& log) {
  constexpr size_t kShortLog = 2U << 20U;
  std::string text;
  for (LogFile::Position at = log.startOfFileAt(WallTime()); text.size() < kShortLog;) {
    const std::string more = log.read(at, kShortLog);
    if (more.empty()) return text;
    text += more;
  }
  return std::nullopt;
}

}  // namespace

std::vector<std::string> readPastSecrets(const std::string& root,
                                         const protocol::InstanceRef& ref) {
  const std::string text = readFile(pastSecretsFile(root, ref)).value_or("");
  std::vector<std::string> secrets;
  for (const std::string_view one : splitAt(text, kSecretSeparator))
    if (!one.empty()) secrets.emplace_back(one);
  return secrets;
}

Result<void> addPastSecrets(const std::string& root, const protocol::InstanceRef& ref,
                            const std::vector<std::string>& secrets, LogFile& log) {
  constexpr size_t kMostKept = 200;
  std::vector<std::string> all = readPastSecrets(root, ref);
  for (const std::string& one : secrets)
    if (!one.contains('\0') && std::ranges::count(all, one) == 0) all.push_back(one);
  if (const std::optional<std::string> lines = readIfShort(log))
    std::erase_if(all, [&](const std::string& one) { return redact(*lines, {one}) == *lines; });
  if (all.empty()) return removePastSecrets(root, ref);
  std::string text;
  for (size_t i = all.size() - std::min(all.size(), kMostKept); i < all.size(); ++i)
    text.append(all[i]).append(kSecretSeparator);
  return replaceFile(pastSecretsFile(root, ref), text, 0600);
}

Result<void> removePastSecrets(const std::string& root, const protocol::InstanceRef& ref) {
  CCTL_CHECK(removeTree(formerLogMark(root, ref)));
  return removeTree(pastSecretsFile(root, ref));
}

void keepSecretsOfFormerLog(const std::string& root, const protocol::InstanceRef& ref,
                            const std::vector<std::string>& secrets, LogFile& log) {
  const std::string path = paths::currentLog(root, ref.service, ref.index);
  if (!exists(path) || (!secrets.empty() && !addPastSecrets(root, ref, secrets, log))) return;
  (void)replaceFile(formerLogMark(root, ref), cctl::stampOf(path), 0600, Sync::kNo);
}

bool canMaskFormerLog(const std::string& root, const protocol::InstanceRef& ref) {
  return readFile(formerLogMark(root, ref)) ==
         cctl::stampOf(paths::currentLog(root, ref.service, ref.index));
}

}  // namespace cctl::shim
