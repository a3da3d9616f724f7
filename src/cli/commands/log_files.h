// `logs --file`: the files that a program itself writes to {{log_dir}}.
#pragma once

#include <string>
#include <vector>

#include "cli/command.h"
#include "ops/queries/log_sources.h"
#include "protocol/log_files.h"

namespace cctl::cli {

// kUsage unless it is a glob inside the log directory.
[[nodiscard]] Result<void> checkLogFilePattern(const std::string& pattern);

// Prints what `request` selects, and returns a result for each current and then each former
// instance. kNotFound if every host has answered, and no file matches.
[[nodiscard]] Result<std::vector<Result<protocol::Empty>>> printLogFiles(
    Context& context, const ops::LogSources& sources, const protocol::LogFilesRequest& request);

// "a.log, b.log and 3 more". Empty if these instances have no such files.
std::string namesOfLogFiles(ops::Operation& operation, const Placement& instances);

}  // namespace cctl::cli
