// FileSource on the disk: the one part of this layer that touches it.
#pragma once

#include "model/parse/file_source.h"

namespace cctl {

class DiskFiles final : public FileSource {
 public:
  // Only regular files, at most 4 MiB. Blocks.
  [[nodiscard]] Result<std::string> read(const std::string& path) const override;
  [[nodiscard]] Result<std::vector<std::string>> list(const std::string& dir) const override;
  std::vector<std::string> listFolders(const std::string& dir) const override;
  std::string simplify(const std::string& dir) const override;
  bool isEditable() const override { return true; }
};

}  // namespace cctl
