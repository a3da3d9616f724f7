// Adds a release to a store from a directory, a file, an archive or a URL: for `release add` and
// `deploy --from`.
#pragma once

#include "cli/command.h"
#include "release/release_store.h"

namespace CLI {
class Option;
}

namespace cctl::cli {

struct SourceOptions {
  std::string source;  // a path or a URL
  bool unpack = false;
  size_t strip_components = 0;
  std::string max_size;
  std::string sha256;
  release::SourcePatterns patterns;
  std::string image;  // in place of `source`
  std::string architecture;
  bool is_built = false;  // from `build`, so the path is temporary and there is no --exclude

  bool isGiven() const { return !source.empty() || !image.empty(); }
};

// Declares all but the source and --unpack, and returns them.
std::vector<CLI::Option*> addSourceOptions(CLI::App& app, CLI::Option* source,
                                           SourceOptions& options);

// Whether the source is a file whose name is that of an archive.
bool namesArchive(const std::string& source);

// Reports the warnings.
[[nodiscard]] Result<release::AddOutcome> addRelease(Context& context,
                                                     const release::ReleaseStore& store,
                                                     const ServiceName& service,
                                                     const Version& version,
                                                     const SourceOptions& options, bool dry_run);

}  // namespace cctl::cli
