// The release as a generation with `shared` paths sees it.
//
// Several instances can share an installed release, so it cannot link to the data of any one of
// them. Each such generation therefore gets its own tree: hard links to the release's files, and a
// symbolic link into the data directory for each shared path. Symbolic links to the files would not
// do, because Node.js and Python resolve them and then look for the shared paths in the release.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "shim/host.h"
#include "shim/os/background.h"

namespace cctl::shim {

// The directory that the generation's commands run from: the installed release, or its linked tree.
// `files_dir` replaces the generation's directory for a one-off command.
std::string effectiveReleaseDir(const std::string& root, const protocol::GenerationSpec& spec,
                                const std::string& files_dir = {});

// Gives the service its private files, creates or repairs a linked tree, and creates the missing
// shared directories. A release with many files is linked in a child process. Destroying this
// object cancels the work.
class ReleaseLinker {
 public:
  using Done = std::function<void(Result<void>)>;

  // `host` must outlive it.
  explicit ReleaseLinker(const Host& host) : host_(host), child_(host.loop, 0) {}

  // Call it once. `done` may destroy this object. It may be called before this returns, and always
  // is if the spec has neither shared paths nor an image. For an image, the work is to build its
  // tree.
  void begin(const protocol::GenerationSpec& spec, const std::string& files_dir, Done done);

 private:
  const Host& host_;
  Timer wait_;
  std::shared_ptr<bool> linking_;
  std::shared_ptr<bool> tree_pin_;
  Background child_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace cctl::shim
