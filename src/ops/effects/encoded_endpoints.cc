#include "ops/effects/encoded_endpoints.h"

#include <limits>
#include <nlohmann/json.hpp>

namespace cctl::ops {
namespace {

constexpr size_t kSmallestPatchedList = 4U << 10;
constexpr int kClosingPiece = std::numeric_limits<int>::max();

}  // namespace

EncodedEndpoints::EncodedEndpoints(const ServiceName& service, const ServiceEndpoints& endpoints) {
  std::string text;
  const auto add = [&](int index, std::string_view piece) {
    text += piece;
    pieces_.push_back({index, static_cast<uint32_t>(text.size())});
  };
  for (const Endpoint& endpoint : endpoints.endpoints)
    add(endpoint.instance.index, (text.empty() ? "[" : ",") + dumpJson(toJson(endpoint)));
  add(kClosingPiece, text.empty() ? "[]" : "]");
  checksum_ = protocol::listChecksum(text);
  whole_ = {service.str(), endpoints.revision, JsonText{std::move(text)}};
}

std::string_view EncodedEndpoints::textOf(size_t piece) const {
  const size_t begin = piece == 0 ? 0 : pieces_[piece - 1].end;
  return std::string_view(whole_.endpoints.text).substr(begin, pieces_[piece].end - begin);
}

// Pairs the pieces by instance. Both lists end with the closing piece, so they run out together.
std::string EncodedEndpoints::patchFrom(const EncodedEndpoints& before) const {
  protocol::PatchWriter writer;
  for (size_t from = 0, to = 0; from < before.pieces_.size() && to < pieces_.size();) {
    const int old_index = before.pieces_[from].index;
    const int new_index = pieces_[to].index;
    const std::string_view old_text = old_index <= new_index ? before.textOf(from++) : "";
    const std::string_view new_text = new_index <= old_index ? textOf(to++) : "";
    writer.replace(old_text, new_text);
  }
  return writer.patch();
}

protocol::PatchedService EncodedEndpoints::patched(std::vector<std::string> patches) const {
  return {whole_.service, whole_.revision, checksum_, std::move(patches)};
}

bool EncodedEndpoints::isWorthPatching(size_t patch_bytes) const {
  const size_t size = whole_.endpoints.text.size();
  return size >= kSmallestPatchedList && patch_bytes <= size / 2;
}

}  // namespace cctl::ops
