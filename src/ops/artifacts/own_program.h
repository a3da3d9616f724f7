// clusterctl's own binary as a release, for the services that run it.
#pragma once

#include <memory>
#include <string>

#include "release/release_store.h"

namespace cctl::ops {

inline constexpr char kThisProgram[] = "/proc/self/exe";

// It names the program's digest.
[[nodiscard]] Result<Version> versionOfProgram(const std::string& program);

// A store that has only `program`, as bin/clusterctl. It is deleted with its last owner.
struct ProgramStore {
  std::shared_ptr<const release::ReleaseStore> store;
  ReleaseInfo release;
};
[[nodiscard]] Result<ProgramStore> storeProgram(const ServiceName& service,
                                                const std::string& program,
                                                const CancelToken* cancel);

}  // namespace cctl::ops
