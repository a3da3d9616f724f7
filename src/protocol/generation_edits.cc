#include "protocol/generation_edits.h"

#include <algorithm>
#include <utility>

#include "model/core/tmp_dir_path.h"
#include "protocol/generation_fields.h"

namespace cctl::protocol {

GenerationSpec withUnsetApplied(GenerationSpec spec) {
  if (!spec.unset) return spec;
  const std::vector<std::string> keys = *std::exchange(spec.unset, std::nullopt);
  const auto omits = [&](const std::string& key) { return std::ranges::count(keys, key) > 0; };
  spec.restart.retries_slowly = omits("restart.limit");
  spec.may_start_late = omits("health.start_timeout");
  if (spec.live && omits("health.live"))
    spec.live = {
        .probe = spec.live->probe, .interval = Millis(5'000), .failures = 6, .is_patient = true};
  for (const Link& link : spec.links)
    if (omits("connect." + link.name + ".wait")) spec.links_waiting_once.push_back(link.name);
  return spec;
}

GenerationEdit editBetween(const GenerationSpec& stored, const GenerationSpec& rendered) {
  GenerationSpec running = withUnsetApplied(stored);
  GenerationSpec fresh = withUnsetApplied(rendered);
  fields::keepHostChoices(running, fresh);
  fields::keepBuiltInScripts(running, fresh);
  GenerationEdit edit{.changes_backup = running.backup != fresh.backup};
  if (fields::updateImageOverrides(running, fresh)) edit.takes = Takes::kUpdate;
  for (const fields::Row& row : fields::kFields) {
    if (row.is_same(running, fresh)) continue;
    edit.takes = std::max(edit.takes, row.takes);
    if (!row.name.empty() && !std::ranges::contains(edit.names, row.name))
      edit.names.push_back(row.name);
  }
  if (fields::needsNotifySettings(running, fresh) || fields::removesCommand(running, fresh))
    edit.takes = Takes::kNewProcess;
  return edit;
}

GenerationSpec reconfigured(const GenerationSpec& stored, const GenerationSpec& rendered) {
  GenerationSpec running = withUnsetApplied(stored);
  GenerationSpec fresh = withUnsetApplied(rendered);
  fields::keepHostChoices(running, fresh);
  fields::updateImageOverrides(running, fresh);
  for (const fields::Row& row : fields::kFields)
    if (row.takes == Takes::kUpdate || row.takes == Takes::kReload ||
        row.content != fields::Content::kPlain)
      row.copy(running, fresh);
  return running;
}

bool differsInUpdates(const GenerationSpec& a, const GenerationSpec& b) {
  return std::ranges::any_of(fields::kFields, [&](const fields::Row& row) {
    return row.takes == Takes::kUpdate && !row.is_same(a, b);
  });
}

GenerationSpec withTextsOf(GenerationSpec running, const GenerationSpec& rendered) {
  for (const fields::Row& row : fields::kFields) {
    if (row.content == fields::Content::kRendered) row.copy_texts(running, rendered);
    if (row.content == fields::Content::kSource) row.copy(running, rendered);
  }
  return running;
}

std::vector<std::string*> renderedTexts(GenerationSpec& spec) {
  fields::Texts texts;
  for (const fields::Row& row : fields::kFields)
    if (row.content == fields::Content::kRendered) row.add_texts(spec, texts);
  return texts;
}

// Only the host knows the root, so this searches for the path below it.
bool usesTmpDir(GenerationSpec spec) {
  const std::string path =
      paths::tmpDir("", spec.service, spec.index, static_cast<uint64_t>(spec.generation));
  return std::ranges::any_of(renderedTexts(spec),
                             [&](const std::string* text) { return text->contains(path); });
}

}  // namespace cctl::protocol
