// The files and programs that a service needs on a host, apart from those of its ELF files. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "model/core/release_info.h"
#include "release/host_facts.h"

namespace cctl::release {

struct Requirement {
  enum class Kind {
    kLinkTarget,
    kInterpreter,
    kProgram,  // a bare run[0] that the release lacks
  };
  Kind kind = Kind::kLinkTarget;
  std::vector<std::string> paths{};  // on the host; one of them is enough
  std::string problem{};             // the message for a host that has none
  std::string package{};             // that provides it, if that is known

  // The names to ask the host about.
  std::vector<std::string> factNames() const;
  // A path below `release_dir` counts as present, because the push creates it.
  bool isMetBy(const ProbedHost& host, const std::string& release_dir) const;
};

// Where a program may be, in the PATH that the shim gives to services.
std::vector<std::string> inDefaultPath(const std::string& name);

// Whether run[0] is a name without a directory that the release lacks, and so is looked up in PATH.
bool isLookedUpInPath(const ReleaseInfo& release, const std::string& program);

// `program` is run[0] as the manifest has it. If the manifest sets PATH, programs that are looked
// up there are not checked.
std::vector<Requirement> hostRequirements(const ReleaseInfo& release, std::string program,
                                          bool sets_path);

}  // namespace cctl::release
