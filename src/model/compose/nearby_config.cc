#include "model/compose/nearby_config.h"

#include "base/split.h"
#include "model/parse/schema.h"

namespace cctl::compose {
namespace {

constexpr size_t kMostNearbyBytes = 1U << 20U;
constexpr size_t kLongestConfigLine = 2'000;

// A database numbers its files, and another Compose file describes another set-up.
bool isNamedLikeConfig(const std::string& path) {
  const std::string name = toLowerAscii(baseName(path));
  const size_t dot = name.rfind('.');
  if (containsAny(name, "compose lock. readme license")) return false;
  if (dot == std::string::npos) return name.find_first_of("0123456789") != 0;
  return containsAny(name, "conf settings .env caddyfile dockerfile") ||
         containsAny(baseName(parentPath(path)), "conf settings sites-") ||
         isOneOf(
             name.substr(dot + 1),
             "cfg cnf ini toml yaml yml json xml properties hcl vcl sh template tmpl tpl j2 inc");
}

}  // namespace

std::string configTextAt(const std::string& path, const Machine& machine) {
  std::string all;
  for (const std::string& file : machine.small_files(path)) {
    if (all.size() > kMostNearbyBytes) break;
    if (file != path && !isNamedLikeConfig(file)) continue;
    if (const auto text = machine.files.read(file); text && !text->contains('\0'))
      all.append(*text).append("\n");
  }
  return all;
}

std::string effectiveLines(std::string_view config, const Service& service) {
  const EnvironmentLookup own = [&](const std::string& name) {
    const auto found = service.env.find(name);
    return found == service.env.end() ? std::nullopt
                                      : std::optional(plainText(found->second).substr(0, 200));
  };
  std::string lines;
  std::set<std::string> unset;
  for (std::string_view line : splitAt(config, "\r\n")) {
    line.remove_prefix(std::min(line.find_first_not_of(" \t"), line.size()));
    // "redis:7" is an image there.
    if (line.empty() || line[0] == '#' || line[0] == ';' || line.starts_with("//") ||
        line.starts_with("FROM ") || line.starts_with("image:"))
      continue;
    line = line.substr(0, line.find(" # "));
    const bool expands = line.size() <= kLongestConfigLine && lines.size() < kMostNearbyBytes;
    lines += expands ? substituteVariables(line, own, unset).value_or(std::string(line))
                     : std::string(line);
    lines += '\n';
  }
  return lines;
}

void readNearbyConfig(Project& project, const Machine& machine) {
  for (auto& [name, service] : project.services) {
    std::set<std::string> paths;
    if (service.build) paths.insert(joinPath(machine.working_dir, service.build->context));
    for (const auto& [inside, mount] : service.mounts)
      if (mount.kind == Mount::Kind::kLocalPath ||
          (mount.kind == Mount::Kind::kHostPath && containsAny(inside, "/etc/ conf")))
        paths.insert(mount.source);
    for (const std::string& path : paths)
      if (service.nearby_config.size() < 4 * kMostNearbyBytes)
        service.nearby_config += effectiveLines(configTextAt(path, machine), service);
  }
}

}  // namespace cctl::compose
