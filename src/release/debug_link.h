// How a 64-bit ELF file refers to its separate debug file, as gdb understands it.
#pragma once

#include <string>

namespace cctl::release {

// All members are empty for any other file.
struct DebugLink {
  std::string build_id;   // in hex
  std::string file_name;  // of .gnu_debuglink
  bool has_debug_info = false;
};
DebugLink readDebugLink(int fd);

}  // namespace cctl::release
