// The note beside a container's writable layer. Without one, the layer is simply discarded.
#pragma once

#include <optional>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "protocol/generation_spec.h"

namespace cctl::shim {

struct LayerNote {
  int format = 1;
  std::string owner{};  // see paths::setAsideLayersDir()
  std::string spec{};   // the start of its digest
  WallTime started{};

  bool isOfCommand() const { return owner.ends_with("/commands"); }
};

LayerNote layerNoteOf(const protocol::GenerationSpec& spec, WallTime started = {},
                      bool is_command = false);

std::string encodeLayerNote(const LayerNote& note);
std::optional<LayerNote> decodeLayerNote(const std::string& text);
// `dir` is the container's directory.
std::optional<LayerNote> readLayerNote(const std::string& dir);
[[nodiscard]] Result<void> writeLayerNote(const std::string& dir, const std::string& text);

}  // namespace cctl::shim
