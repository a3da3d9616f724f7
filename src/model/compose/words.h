// The small grammars of Compose, and tests on text.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace cctl::compose {

using Words = std::vector<std::string>;

// `list` is separated by blanks.
bool isOneOf(std::string_view word, std::string_view list);
bool containsAny(std::string_view text, std::string_view list);
bool isLetterOrDigit(char c);

// In lower case, with '-' for what the name of a service, a link or a volume cannot have.
std::string plainName(std::string_view text, size_t longest = 63);

// `name`, with a number if it is taken.
template <typename Names>
std::string unusedName(const std::string& name, const Names& taken) {
  std::string unused = name;
  for (int i = 2; taken.contains(unused); ++i) unused = fmt::format("{}-{}", name, i);
  return unused;
}

std::string parentPath(const std::string& path);
std::string baseName(const std::string& path);
// Without ".", ".." and a trailing slash. An absolute `path` ignores `dir`.
std::string joinPath(const std::string& dir, const std::string& path);
bool isAtOrBelow(const std::string& path, const std::string& dir);

// Follows a shell's quotes, and expands nothing. The words keep the marks of origin.h.
[[nodiscard]] Result<Words> splitCommand(std::string_view marked);
[[nodiscard]] Result<bool> parseFlag(std::string_view text);
[[nodiscard]] Result<Millis> parseTimeSpan(std::string_view text);     // "1m30s"
[[nodiscard]] Result<uint64_t> parseByteCount(std::string_view text);  // "1.5gb"
std::string exactSize(uint64_t bytes);

struct PortMapping {
  int inside = 0;
  bool udp = false;
  bool is_published = false;
  int host_port = 0;  // 0: any
  std::string host_ip{};
  bool operator==(const PortMapping&) const = default;
};

// "[[IP:][HOST]:]INSIDE[/PROTOCOL]", where both may be ranges. None is marked as published.
[[nodiscard]] Result<std::vector<PortMapping>> parsePorts(std::string_view text);

struct ImageName {
  std::string repository;
  std::string version;
  bool is_tag = false;  // false: the version does not name it in the repository
};
[[nodiscard]] Result<ImageName> parseImageName(std::string_view text);

}  // namespace cctl::compose
