// Reads a setting of one of systemd's programs, from its main file and its drop-ins.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cctl::shim {

struct SystemdSetting {
  std::string assigned{};
  std::string commented{};  // the build's default, which the main file shows as a comment

  const std::string& value() const { return assigned.empty() ? commented : assigned; }
};

// `file` is a name such as "logind.conf". Tests set `top`.
SystemdSetting systemdSetting(const std::string& file, std::string_view key,
                              const std::string& top = "");

// The size of the largest core that systemd-coredump of this version, such as 252, stores in a
// file. nullopt: there is no limit, or it is unknown.
std::optional<uint64_t> systemdCoreLimit(int version, const std::string& top = "");

}  // namespace cctl::shim
