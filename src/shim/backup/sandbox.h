// Namespaces in which a second copy of an instance has the same paths, addresses and ports as the
// live one, and reaches nothing of it. It protects against mistakes: root could leave it.
#pragma once

#include <functional>
#include "base/fd.h"
#include "protocol/generation_spec.h"

namespace cctl::shim {

// Runs `work` as process 1 of a sandbox, which ends with it and with the caller. All writes go to
// `scratch`, whose `data` is the data directory. kRefused if the host
// cannot do that. The caller must be a worker, and can start no process afterwards.
[[nodiscard]] Result<void> runInSandbox(
    const std::string& root, const protocol::GenerationSpec& spec, const Fd& scratch,
    const std::function<Result<void>(const std::string& scratch_path)>& work);

}  // namespace cctl::shim
