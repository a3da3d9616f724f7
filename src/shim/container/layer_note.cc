#include "shim/container/layer_note.h"

#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/codec.h"
#include "protocol/define.h"
#include "shim/container/layout.h"

namespace cctl::shim {

CCTL_DESCRIBE(LayerNote) {
  v("format", m.format), v("owner", m.owner), v("spec", m.spec), v("started", m.started);
}

LayerNote layerNoteOf(const protocol::GenerationSpec& spec, WallTime started, bool is_command) {
  return {.owner = paths::join(spec.service, is_command ? "commands" : std::to_string(spec.index)),
          .spec = spec.spec_digest.substr(0, 8),
          .started = started};
}

std::string encodeLayerNote(const LayerNote& note) { return protocol::encodeFields(note); }

std::optional<LayerNote> decodeLayerNote(const std::string& text) {
  const auto note = parseJson(text).and_then(protocol::decodeFields<LayerNote>);
  return note ? std::optional(*note) : std::nullopt;
}

std::optional<LayerNote> readLayerNote(const std::string& dir) {
  const auto text = readFile(paths::join(dir, layout::kLayerNote));
  if (!text) return std::nullopt;
  // A loss of power may have left it empty.
  return decodeLayerNote(*text).value_or(LayerNote{.owner = "unknown/commands"});
}

Result<void> writeLayerNote(const std::string& dir, const std::string& text) {
  return replaceFile(paths::join(dir, layout::kLayerNote), text, 0600, Sync::kNo);
}

}  // namespace cctl::shim
