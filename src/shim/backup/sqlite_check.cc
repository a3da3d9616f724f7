#include "shim/backup/sqlite_check.h"

#include <fmt/ranges.h>
#include <unistd.h>

#include <cstdint>
#include <limits>
#include <string_view>

#include "base/split.h"
#include "model/core/utf8.h"
#include "shim/backup/sqlite_jail.h"
#include "shim/container/layer_scan.h"
#include "shim/data/entries.h"

namespace cctl::shim {
namespace {

// SQLite 3.40 and 3.45 report this for some sound REAL columns: of a table without rowid, and of
// rows that are older than the column.
bool isDoubtfulFinding(std::string_view line) { return line.starts_with("NULL value in "); }

// Returns the first doubtful finding, or nothing. kCorrupt for any other finding. Any other error
// means that the check could not run.
Result<std::string> runIntegrityPragma(const OpenDatabase& database, const char* pragma,
                                       int most_findings, Deadline deadline) {
  Result<std::string> said =
      runSqlite(database, {.commands = {"pragma ignore_check_constraints = on",
                                        fmt::format("pragma {}({})", pragma, most_findings)},
                           .deadline = deadline});
  for (const char* words : {"disk image is malformed", "not a database"})
    if (!said && said.error().message.contains(words)) said.error().code = Code::kCorrupt;
  CCTL_TRY(const std::string text, std::move(said));
  if (text == "ok\n") return "";
  constexpr size_t kMostShownLines = 2;  // the first may only name the database
  std::string doubtful;
  std::vector<std::string> damage;
  for (const std::string_view line : splitAt(text, "\n")) {
    if (isDoubtfulFinding(line) && doubtful.empty()) doubtful = printable(line);
    if (!isDoubtfulFinding(line) && !line.empty() && damage.size() < kMostShownLines)
      damage.push_back(printable(line));
  }
  if (damage.empty() && !doubtful.empty()) return doubtful;
  return fail(Code::kCorrupt, "{}", fmt::join(damage, " "));
}

// Real damage can come after any number of doubtful findings.
Result<std::string> checkPastDoubts(const OpenDatabase& database, const char* pragma,
                                    Deadline deadline) {
  Result<std::string> first = runIntegrityPragma(database, pragma, 1, deadline);
  if (!first || first->empty()) return first;
  return runIntegrityPragma(database, pragma, std::numeric_limits<int32_t>::max(), deadline);
}

// quick_check does not compare indexes with their tables, so it needs none of the functions there.
Result<std::string> checkRestoredDatabase(const Fd& top, const std::string& path,
                                          Deadline deadline) {
  CCTL_TRY(const OpenDatabase database, openDatabase(top, path));
  ::fchmod(database.dir.get(), 0777);  // for the journal; this is a scratch copy
  Result<std::string> checked = checkPastDoubts(database, "integrity_check", deadline);
  if (checked || checked.error().code == Code::kCorrupt) return checked;
  return checkPastDoubts(database, "quick_check", deadline);
}

}  // namespace

Result<std::vector<std::string>> checkDatabases(const ScratchDir& scratch, const std::string& below,
                                                Deadline deadline) {
  constexpr size_t kMostNotes = 8;
  const Result<void> prepared = prepareForSqlite();
  CCTL_TRY(const Fd dir, scratch.open());
  CCTL_TRY(const FoundDatabases found, findAllDatabases(pathBelow(dir, below)));
  std::vector<std::string> notes;
  for (const FoundDatabase& one : found) {
    const Result<std::string> checked = prepared.and_then(
        [&] { return checkRestoredDatabase(dir, "/" + below + one.path, deadline); });
    const std::string name = printable(one.path.substr(1));
    if (!checked && checked.error().code == Code::kCorrupt)
      return fail(Code::kFailed,
                  "the database {} in the snapshot is damaged: {}; check the live one with `pragma "
                  "integrity_check`, and make a new backup",
                  name, checked.error().message);
    if (!checked && notes.size() < kMostNotes)
      notes.push_back(
          fmt::format("the database {} was not checked: {}", name, checked.error().message));
    if (checked && !checked->empty() && notes.size() < kMostNotes)
      notes.push_back(fmt::format(
          "the check of the database {} found only \"{}\", which SQLite 3.40 and 3.45 also report "
          "for sound data",
          name, *checked));
  }
  return notes;
}

}  // namespace cctl::shim
