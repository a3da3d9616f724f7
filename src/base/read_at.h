// Reads parts of a binary file. A part that the file does not have in full is nullopt.
#pragma once

#include <unistd.h>

#include <cstdint>
#include <optional>
#include <string>

namespace cctl {

template <typename T>
std::optional<T> readValueAt(int fd, uint64_t offset) {
  T value{};
  if (::pread(fd, &value, sizeof value, static_cast<off_t>(offset)) != sizeof value)
    return std::nullopt;
  return value;
}

inline std::optional<std::string> readBytesAt(int fd, uint64_t offset, size_t size) {
  std::string bytes(size, '\0');
  if (::pread(fd, bytes.data(), size, static_cast<off_t>(offset)) != static_cast<ssize_t>(size))
    return std::nullopt;
  return bytes;
}

}  // namespace cctl
