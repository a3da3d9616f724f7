// A machine whose working directory, /p, has the given files.
#pragma once

#include "model/compose/project.h"

namespace cctl::compose {

using Texts = std::map<std::string, std::string>;

inline std::optional<std::string> shellVariable(const std::string& name) {
  return name == "SHELL_SET" ? std::optional<std::string>("shell") : std::nullopt;
}

class MemoryMachine {
 public:
  explicit MemoryMachine(const Texts& texts) : files_(texts) {
    for (const auto& [name, text] : texts) files_.put(paths_.emplace_back("/p/" + name), text);
  }

  Machine get() const {
    return {files_, shellVariable, "/p", std::bind_front(&MemoryMachine::survey, this),
            std::bind_front(&MemoryMachine::filesAt, this)};
  }

 private:
  Words filesAt(const std::string& path) const {
    Words found = paths_;
    std::erase_if(found,
                  [&](const std::string& one) { return !isAtOrBelow(one, joinPath("/p", path)); });
    return found;
  }

  LocalPath survey(const std::string& path) const {
    LocalPath found;
    for (const std::string& file : filesAt(path)) found.files[file] = false;
    if (!found.files.empty())
      found.kind = files_.read(path) ? LocalPath::Kind::kFile : LocalPath::Kind::kDirectory;
    return found;
  }

  MemoryFiles files_;
  Words paths_;
};

}  // namespace cctl::compose
