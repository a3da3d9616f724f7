// Reads Compose files into one tree: variables, `extends`, `include` and merging.
#pragma once

#include <map>
#include <string>

#include "model/compose/project.h"

namespace cctl::compose {

struct Sources {
  Words files;      // empty: Compose's default files
  Words env_files;  // empty: .env beside the first file
  Words profiles;
};

// What the paths and variables of one file refer to.
struct FileScope {
  std::string directory;
  EnvironmentLookup marked;  // see origin.h

  std::optional<std::string> variables(const std::string& name) const;
};

struct Document {
  Node root;  // a key that may be a list or a map is a map
  FileScope main;
  std::map<std::string, FileScope> scopes;  // by file

  const FileScope& scopeOf(const Node& node) const;
  // The path that `node` gives as `text`.
  std::string pathOf(const Node& node, const std::string& text) const;
};

// It adds notes and variables to `project`, which must outlive the result.
Document loadDocument(const Sources& sources, const Machine& machine, Project& project,
                      Problems& problems);

// The variables of a file are added to `values`, and may refer to them. All are marked text.
[[nodiscard]] Result<void> addEnvFile(const std::string& path, std::string_view text,
                                      const EnvironmentLookup& outer, SecretValues& values,
                                      Problems& notes);

}  // namespace cctl::compose
