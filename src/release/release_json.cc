#include "release/release_json.h"

#include <nlohmann/json.hpp>

#include "base/json.h"
#include "model/core/release_tree.h"

namespace cctl::release {
namespace {

Json toJson(const FileEntry& file) {
  if (file.isLink()) return {{"path", file.path}, {"link", file.link_target}};
  Json json;  // an initializer list takes three times as long
  json["path"] = file.path;
  json["mode"] = fmt::format("{:04o}", file.mode);
  json["size"] = file.size;
  json["sha256"] = file.sha256;
  return json;
}

Json toJson(const ElfNeeds& elf) {
  Json json = {{"path", elf.path},     {"machine", elf.machine}, {"interpreter", elf.interpreter},
               {"needed", elf.needed}, {"glibc", elf.glibc},     {"run_path", elf.run_path}};
  if (!elf.glibc_versions.empty()) json["glibc_versions"] = elf.glibc_versions;
  if (elf.has_runpath) json["has_runpath"] = true;
  return json;
}

Json toJson(const ScriptNeeds& script) {
  return {
      {"path", script.path}, {"interpreter", script.interpreter}, {"argument", script.argument}};
}

template <typename T>
Json listToJson(const std::vector<T>& items) {
  Json list = Json::array();
  for (const T& item : items) list.push_back(toJson(item));
  return list;
}

// at() and get_ref() throw for a missing key or another type; parseReleaseJson() catches that.
std::string textOf(const Json& json, const char* key) {
  return json.at(key).get_ref<const std::string&>();
}

Result<FileEntry> fileOf(const Json& json) {
  FileEntry file;
  file.path = textOf(json, "path");
  if (json.contains("link")) {
    file.link_target = textOf(json, "link");
    if (file.link_target.empty()) return fail(Code::kCorrupt, "{}: an empty link", file.path);
    return file;
  }
  const std::string mode = textOf(json, "mode");
  if (mode != "0444" && mode != "0555")
    return fail(Code::kCorrupt, "{}: mode \"{}\" is neither 0444 nor 0555", file.path, mode);
  file.mode = mode == "0555" ? kReleaseProgramMode : kReleaseFileMode;
  if (!json.at("size").is_number_unsigned())
    return fail(Code::kCorrupt, "{}: size is not a whole number", file.path);
  file.size = json.at("size").get<uint64_t>();
  file.sha256 = textOf(json, "sha256");
  return file;
}

Result<ElfNeeds> elfOf(const Json& json) {
  ElfNeeds elf;
  elf.path = textOf(json, "path");
  elf.machine = textOf(json, "machine");
  elf.interpreter = textOf(json, "interpreter");
  elf.needed = json.at("needed").get<std::vector<std::string>>();
  elf.glibc = textOf(json, "glibc");
  elf.glibc_versions = json.value("glibc_versions", std::vector<std::string>());
  elf.run_path = textOf(json, "run_path");
  elf.has_runpath = json.value("has_runpath", false);
  return elf;
}

Result<ScriptNeeds> scriptOf(const Json& json) {
  return ScriptNeeds{textOf(json, "path"), textOf(json, "interpreter"), textOf(json, "argument")};
}

template <typename T>
Result<std::vector<T>> listOf(const Json& list, Result<T> (*one)(const Json&)) {
  if (!list.is_array()) return fail(Code::kCorrupt, "a list was expected");
  std::vector<T> items;
  for (const Json& json : list) {
    CCTL_TRY(T item, one(json));
    items.push_back(std::move(item));
  }
  return items;
}

Result<void> checkFormat(const Json& json) {
  const Json& format = json.at("format");
  if (format.is_number_integer() && format.get<int64_t>() > kReleaseFormat)
    return fail(Code::kCorrupt, "format {}, and this clusterctl knows {}: use a newer clusterctl",
                format.get<int64_t>(), kReleaseFormat);
  if (format != kReleaseFormat) return fail(Code::kCorrupt, "not a format this clusterctl knows");
  return {};
}

Result<ReleaseInfo> releaseOf(const Json& json) {
  CCTL_CHECK(checkFormat(json));
  ReleaseInfo release;
  CCTL_TRY(release.service, parseServiceName(textOf(json, "service")));
  CCTL_TRY(release.version, parseVersion(textOf(json, "version")));
  CCTL_TRY(release.added, parseTime(textOf(json, "added")));
  CCTL_TRY(release.files, listOf(json.at("files"), fileOf));
  CCTL_TRY(release.elf, listOf(json.at("elf"), elfOf));
  CCTL_TRY(release.scripts, listOf(json.at("scripts"), scriptOf));
  release.private_paths = json.value("private", std::vector<std::string>());
  CCTL_CHECK(checkReleaseTree(release.files));
  release.digest = textOf(json, "digest");
  if (release.digest != releaseDigest(release.files))
    return fail(Code::kCorrupt, "its digest is not that of its list of files");
  return release;
}

}  // namespace

Json encodeRelease(const ReleaseInfo& release) {
  Json json = {{"format", kReleaseFormat},           {"service", release.service.str()},
               {"version", release.version.str()},   {"digest", release.digest},
               {"added", formatTime(release.added)}, {"files", listToJson(release.files)},
               {"elf", listToJson(release.elf)},     {"scripts", listToJson(release.scripts)}};
  if (!release.private_paths.empty()) json["private"] = release.private_paths;
  return json;
}

std::string releaseToJson(const ReleaseInfo& release) {
  return dumpJsonPretty(encodeRelease(release)) + "\n";
}

std::string programsToJson(const ReleaseInfo& release) {
  return dumpJson({{"format", kReleaseFormat},
                   {"elf", listToJson(release.elf)},
                   {"scripts", listToJson(release.scripts)}});
}

Result<void> readProgramsJson(std::string_view text, ReleaseInfo& release) try {
  CCTL_TRY(const Json json, parseJson(text));
  CCTL_CHECK(checkFormat(json));
  CCTL_TRY(release.elf, listOf(json.at("elf"), elfOf));
  CCTL_TRY(release.scripts, listOf(json.at("scripts"), scriptOf));
  return {};
} catch (const Json::exception& error) {
  return fail(Code::kCorrupt, "{}", jsonProblem(error));
}

Result<ReleaseInfo> parseReleaseJson(std::string_view text) {
  return parseJson(text).and_then(decodeRelease);
}

Result<ReleaseInfo> decodeRelease(const Json& json) {
  try {
    auto release = releaseOf(json);
    // Whatever rule was broken: this text was written by clusterctl and is not so any more.
    if (!release) return fail(Code::kCorrupt, "{}", release.error().message);
    return release;
  } catch (const Json::exception& error) {
    return fail(Code::kCorrupt, "a field is missing or of another kind ({})", jsonProblem(error));
  }
}

}  // namespace cctl::release
