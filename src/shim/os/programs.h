// Finds a host's programs, and makes their input.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "base/fd.h"
#include "base/result.h"

namespace cctl::shim {

inline constexpr char kDefaultSearchPath[] =
    "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

bool isExecutableFile(const std::string& path);
// Empty if no absolute directory of `search_path` has such a program.
std::string findProgram(const std::string& name, std::string_view search_path,
                        const std::function<bool(const std::string&)>& is_executable);

// A file in memory. Unlike a pipe, it takes any input without waiting for the reader.
[[nodiscard]] Result<Fd> makeInputFile(std::string_view text);

}  // namespace cctl::shim
