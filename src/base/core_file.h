// Reads what a 64-bit core file says about itself (elf(5), and fs/binfmt_elf.c of Linux).
// A service can forge a core, so every read is bounded, and a caller must not trust the results.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cctl {

bool isCoreFile(int fd);

struct CoreNotes {
  int pid = 0;
  int signal = 0;
};
// nullopt if the file is no core, or ends before these notes.
std::optional<CoreNotes> readCoreNotes(int fd);

// The size that the core has when it is whole. 0 if the file is no core.
uint64_t fullCoreSize(int fd);

// Absolute paths on the host. Both are empty if the core does not list its files.
struct MappedFiles {
  std::string program;
  std::vector<std::string> all;  // sorted, with the program
};
MappedFiles readMappedFiles(int fd);

}  // namespace cctl
