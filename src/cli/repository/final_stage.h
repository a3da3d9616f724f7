// What a Dockerfile says of the image that it builds. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cctl::cli {

// One source of a COPY or ADD.
struct StageCopy {
  std::string source{};
  std::string target{};  // absolute
};

// The last stage, with what it inherits from earlier ones. Variables are expanded. One that only
// the base image or the builder knows stays as it is written.
struct FinalStage {
  std::string base{};
  std::string user{};
  std::string workdir = "/";
  std::map<std::string, std::string> env{};
  std::set<std::string> exposed{};  // without UDP ports
  std::set<std::string> volumes{};
  std::string entrypoint{};  // as a shell line
  std::string command{};     // the same
  std::vector<StageCopy> copies{};
  std::string entrypoint_script{};    // its text, if the caller has found it
  bool has_shell_entrypoint = false;  // not a JSON list, so it gets no arguments
  bool has_health_check = false;
  std::set<std::string> open_arguments{};  // each ARG without a default, of any stage

  // Whether ENTRYPOINT looks like a wrapper that runs its arguments, and not like the application.
  bool hasWrapper() const;
  // The paths in the repository that a file named in a command may have been copied from.
  std::vector<std::string> sourcesOf(const std::string& file) const;
  // Whether the build puts the application's code or assets into this directory.
  bool hasCodeIn(const std::string& dir) const;
};

[[nodiscard]] Result<FinalStage> readFinalStage(std::string_view dockerfile);

// Replaces $NAME, ${NAME} and ${NAME:-DEFAULT}.
std::string expandVariables(std::string_view text,
                            const std::map<std::string, std::string>& values);

// Splits at blanks and quotes, for a search in a command.
std::vector<std::string> looseWordsOf(std::string_view text);

}  // namespace cctl::cli
