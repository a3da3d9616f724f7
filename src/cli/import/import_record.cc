#include "cli/import/import_record.h"

#include "base/digest.h"
#include "base/file.h"
#include "base/stored_format.h"
#include "protocol/define.h"

namespace cctl::cli {

CCTL_DESCRIBE(ImportRecord) {
  v("format", m.format), v("host", m.host), v("files", m.files), v("secrets", m.secrets);
  v("versions", m.versions), v.maybe("replaced", m.replaced), v.maybe("reverted", m.reverted);
}

namespace {

std::string importedDigest(const std::string& text) { return sha256Hex(text).substr(0, 8); }

Result<ImportRecord> readRecordFile(const std::string& path) {
  constexpr size_t kLargestRecord = 128U << 20U;
  if (!exists(path)) return ImportRecord();
  CCTL_TRY(const std::string text, readFile(path, kLargestRecord));
  const Result<Json> json = parseJson(text);
  if (json) CCTL_CHECK(refuseNewerFormat(*json, ImportRecord().format, path));
  Result<ImportRecord> record = json.and_then(protocol::decodeFields<ImportRecord>);
  if (record) return record;
  return fail(Code::kBadInput,
              "{} is damaged; without it, an import keeps all that exists, so remove it", path);
}

}  // namespace

std::string importRecordPath(const std::string& project) {
  return fmt::format("secrets/{}/imported.json", project);
}

std::string sharedRecordPath(const std::string& project) {
  return fmt::format("imports/{}.json", project);
}

Result<ImportRecord> readImportRecord(const std::string& dir, const std::string& project) {
  const auto path_of = [&](const std::string& name) { return fmt::format("{}/{}", dir, name); };
  CCTL_TRY(ImportRecord record, readRecordFile(path_of(importRecordPath(project))));
  CCTL_TRY(ImportRecord shared, readRecordFile(path_of(sharedRecordPath(project))));
  if (shared.host.empty()) return record;
  for (const auto& [name, digest] : shared.files)
    if (auto text = readFile(path_of(name)); text && importedDigest(*text) == digest)
      record.files[name] = std::move(*text);
    else if (!record.files.contains(name) && !name.starts_with("services/"))
      record.files[name] = "";  // an edited template of this project
  for (const auto& [name, version] : shared.versions) {
    const auto own = record.versions.find(name);
    if (own == record.versions.end() || own->second == version) continue;
    record.reverted.erase(name);
    if (!shared.replaced.contains(name) || shared.replaced.at(name) != own->second)
      record.reverted.insert(*own);
  }
  shared.reverted = std::move(record.reverted);
  shared.files = std::move(record.files);
  shared.secrets = std::move(record.secrets);
  return shared;
}

std::string sharedRecordText(ImportRecord record) {
  record.secrets.clear();
  record.reverted.clear();
  for (auto& [name, text] : record.files) text = importedDigest(text);
  return importRecordText(record);
}

std::string importRecordText(const ImportRecord& record) {
  return protocol::encodeFields(record) + "\n";
}

}  // namespace cctl::cli
