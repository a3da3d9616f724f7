#include "shim/os/systemd_settings.h"

#include <charconv>
#include <map>

#include "base/file.h"
#include "base/split.h"

namespace cctl::shim {
namespace {

// The first has precedence.
constexpr const char* kSystemdDirs[] = {"/etc/systemd/", "/run/systemd/", "/usr/local/lib/systemd/",
                                        "/usr/lib/systemd/"};

std::string_view trimSetting(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t\r") + 1);
}

// Leaves `value` as it is unless the file assigns to `key`.
void applyAssignments(const std::string& path, std::string_view key, std::string& value) {
  const std::string text = readFile(path, 1U << 20).value_or("");
  for (const std::string_view line : splitAt(text, "\n"))
    if (const size_t equals = line.find('=');
        equals != std::string_view::npos && trimSetting(line.substr(0, equals)) == key)
      value = trimSetting(line.substr(equals + 1));
}

// "2G", or "1024". nullopt for "infinity" and all else.
std::optional<uint64_t> parseSystemdSize(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  const std::string_view unit = trimSetting({end, text.end()});
  const size_t power = std::string_view("BKMGTPE").find(unit);
  if (error != std::errc() || unit.size() > 1 || power == std::string_view::npos ||
      number > UINT64_MAX >> (10 * power))
    return std::nullopt;
  return number << (10 * power);
}

}  // namespace

SystemdSetting systemdSetting(const std::string& file, std::string_view key,
                              const std::string& top) {
  std::string main;
  std::map<std::string, std::string> drop_ins;  // paths by name, which is their order
  for (const char* dir : kSystemdDirs) {
    const std::string path = fmt::format("{}{}{}", top, dir, file);
    if (main.empty() && exists(path)) main = path;
    for (const std::string& name : listDir(path + ".d").value_or(std::vector<std::string>()))
      if (name.ends_with(".conf")) drop_ins.emplace(name, fmt::format("{}.d/{}", path, name));
  }
  SystemdSetting setting;
  applyAssignments(main, fmt::format("#{}", key), setting.commented);
  applyAssignments(main, key, setting.assigned);
  for (const auto& [name, path] : drop_ins) applyAssignments(path, key, setting.assigned);
  return setting;
}

// ProcessSizeMax limits only the cores for which it writes a stack to the journal.
std::optional<uint64_t> systemdCoreLimit(int version, const std::string& top) {
  const std::string storage = systemdSetting("coredump.conf", "Storage", top).value();
  if (storage == "none" || storage == "journal") return 0;
  SystemdSetting size = systemdSetting("coredump.conf", "ExternalSizeMax", top);
  // The default was raised before its comment was, as Debian 12 shows.
  if (version >= 251 && size.commented == "2G") size.commented = "32G";
  return parseSystemdSize(size.value());
}

}  // namespace cctl::shim
