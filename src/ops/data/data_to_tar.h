// Converts a data directory from the shim's format to a tar archive, as its bytes arrive.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "release/tar_writer.h"

namespace cctl::ops {

class DataToTar {
 public:
  explicit DataToTar(release::TarWriter& tar) : tar_(tar) {}

  [[nodiscard]] Result<void> feed(std::string_view bytes);
  // kCorrupt if the directory is incomplete.
  [[nodiscard]] Result<void> finish();

 private:
  class Cursor;
  // Each changes nothing if the bytes end before the record or block does.
  Result<void> convertRecord(Cursor& in);
  Result<void> convertBlock(Cursor& in);

  release::TarWriter& tar_;
  std::string pending_;
  bool has_begun_ = false;
  std::vector<std::string> directories_;  // the paths of those that are open
  uint64_t unwritten_ = 0;                // of the current file
};

}  // namespace cctl::ops
