#include "cli/commands/release_secrets.h"

#include "model/config/private_files.h"
#include "model/core/image_layout.h"
#include "release/secret_scan.h"
#include "transport/shell_quote.h"
#include "transport/ssh_config.h"

namespace cctl::cli {
namespace {

std::string describeSecretFiles(const std::vector<release::SecretFile>& files, bool is_built) {
  std::vector<std::string> findings;
  std::vector<std::string> options;
  for (const release::SecretFile& file : files) {
    findings.push_back(file.path + " " + file.reason);
    options.insert(options.end(), {"--exclude", release::exactSourcePattern(file.path)});
  }
  return fmt::format("a release goes to many machines and stays there, and {}; {}",
                     fmt::join(findings, ", "),
                     is_built ? "keep such files out of git and of `build.output`"
                              : "use " + ssh::shellJoin(options));
}

std::map<std::string, std::string> privatePathsOf(const Inventory& inventory) {
  std::map<std::string, std::string> files;
  for (const auto& [path, key] : privateFilesOf(inventory))
    files[ssh::expandTilde(path, ssh::homeDirectory())] = key;
  return files;
}

}  // namespace

Result<void> checkReleaseSecrets(Context& context, release::SourceTree& tree, bool is_stored,
                                 bool is_built) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const release::SecretScan scan,
           release::scanForSecrets(tree, privatePathsOf(*inventory)));
  tree.private_paths.append_range(scan.keys);
  if (scan.named.empty()) return {};
  const std::string text = describeSecretFiles(scan.named, is_built);
  if (!is_stored) return fail(Code::kRefused, "nothing was added: {}", text);
  context.progress().warning("", text + " in the next version");
  return {};
}

Result<void> checkImageSecrets(Context& context, const std::vector<FileEntry>& files,
                               bool is_built) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  for (const release::SecretFile& file :
       release::findPrivateFiles(files, privatePathsOf(*inventory))) {
    const std::string text = fmt::format(
        "the image's file /{} {}; add it to .dockerignore, and build a new version",
        file.path.substr(file.path.starts_with(kImageContent) ? kImageContent.size() : 0),
        file.reason);
    if (is_built) return fail(Code::kRefused, "nothing was added: {}", text);
    context.progress().warning("", text);
  }
  return {};
}

}  // namespace cctl::cli
