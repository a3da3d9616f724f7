#include "cli/commands/release_secrets.h"

#include "model/config/private_files.h"
#include "release/secret_scan.h"
#include "transport/shell_quote.h"
#include "transport/ssh_config.h"

namespace cctl::cli {
namespace {

std::string describeSecretFiles(const std::vector<release::SecretFile>& files, size_t most) {
  std::vector<std::string> findings;
  std::vector<std::string> options;
  for (size_t i = 0; i < std::min(files.size(), most); ++i) {
    findings.push_back(files[i].path + " " + files[i].reason);
    options.insert(options.end(), {"--exclude", release::exactSourcePattern(files[i].path)});
  }
  if (files.size() > most) findings.push_back(fmt::format("and {} more", files.size() - most));
  return fmt::format("every user of a host can read a release, and {}; use {}",
                     fmt::join(findings, ", "), ssh::shellJoin(options));
}

}  // namespace

Result<void> checkReleaseSecrets(Context& context, const release::SourceTree& tree,
                                 bool is_stored) {
  constexpr size_t kMostSuspects = 5;  // libraries may bring many keys for their tests
  CCTL_TRY(const Inventory* inventory, context.inventory());
  std::map<std::string, std::string> private_files;
  for (const auto& [path, key] : privateFilesOf(*inventory))
    private_files[ssh::expandTilde(path, ssh::homeDirectory())] = key;
  CCTL_TRY(const release::SecretScan scan, release::scanForSecrets(tree, private_files));
  if (!scan.suspected.empty())
    context.progress().warning("", describeSecretFiles(scan.suspected, kMostSuspects));
  if (scan.named.empty()) return {};
  const std::string text = describeSecretFiles(scan.named, scan.named.size());
  if (!is_stored) return fail(Code::kRefused, "nothing was added: {}", text);
  context.progress().warning("", text + " in the next version");
  return {};
}

}  // namespace cctl::cli
