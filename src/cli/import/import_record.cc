#include "cli/import/import_record.h"

#include "base/file.h"
#include "base/stored_format.h"
#include "protocol/define.h"

namespace cctl::cli {

CCTL_DESCRIBE(ImportRecord) {
  v("format", m.format), v("host", m.host), v("files", m.files), v("secrets", m.secrets);
  v("versions", m.versions), v.maybe("replaced", m.replaced);
}

std::string importRecordPath(const std::string& project) {
  return fmt::format("secrets/{}/imported.json", project);
}

Result<ImportRecord> readImportRecord(const std::string& dir, const std::string& project) {
  constexpr size_t kLargestRecord = 128U << 20U;
  const std::string path = fmt::format("{}/{}", dir, importRecordPath(project));
  if (!exists(path)) return ImportRecord();
  CCTL_TRY(const std::string text, readFile(path, kLargestRecord));
  const Result<Json> json = parseJson(text);
  if (json) CCTL_CHECK(refuseNewerFormat(*json, ImportRecord().format, path));
  Result<ImportRecord> record = json.and_then(protocol::decodeFields<ImportRecord>);
  if (record) return record;
  return fail(Code::kBadInput,
              "{} is damaged; without it, an import keeps all that exists, so remove it", path);
}

std::string importRecordText(const ImportRecord& record) {
  return protocol::encodeFields(record) + "\n";
}

}  // namespace cctl::cli
