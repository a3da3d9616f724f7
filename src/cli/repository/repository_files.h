// The files of an application, as the rules of `init` read them.
#pragma once

#include <string>

#include "model/parse/file_source.h"

namespace cctl::cli {

struct RepositoryFiles {
  const FileSource& source;
  const std::string& dir;

  Result<std::string> read(const std::string& name) const { return source.read(dir + "/" + name); }
  bool has(const std::string& name) const {
    const auto text = read(name);
    return text || text.error().code != Code::kNotFound;
  }
  bool isRails() const { return has("bin/rails") && has("config/application.rb"); }
};

}  // namespace cctl::cli
