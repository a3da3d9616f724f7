#include "shim/supervise/hpack.h"

#include <array>
#include <cstdint>

namespace cctl::shim {
namespace {

constexpr size_t kLongestHpackText = 300;
constexpr size_t kMostHpackFields = 1'000;
constexpr size_t kHpackStaticEntries = 61;
constexpr size_t kFirstStatusEntry = 8;
constexpr std::array kStatusEntries = {"200", "204", "206", "304", "400", "404", "500"};

// The Huffman code is canonical, so it follows from the symbols of each code length, in order. The
// symbols with more than 19 bits are not printable, and neither are those that '?' stands for here.
constexpr std::array<std::string_view, 20> kSymbolsByCodeLength = {
    "",
    "",
    "",
    "",
    "",
    "012aceiost",
    " %-./3456789=A_bdfghlmnpru",
    ":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz",
    "&*,;XZ",
    "",
    "!\"()?",
    "'+|",
    "#>",
    "?$@[]~",
    "^}",
    "<`{",
    "",
    "",
    "",
    "\\"};

std::string decodeHuffman(std::string_view bytes) {
  std::string text;
  size_t offset = 0;  // of the bits so far, from the first code of their length
  size_t length = 0;
  for (const char byte : bytes)
    for (unsigned bit = 8; bit-- > 0;) {
      offset = 2 * offset + ((static_cast<uint8_t>(byte) >> bit) & 1U);
      if (++length == kSymbolsByCodeLength.size() || text.size() == kLongestHpackText) return text;
      const std::string_view symbols = kSymbolsByCodeLength[length];
      if (offset >= symbols.size()) {
        offset -= symbols.size();
        continue;
      }
      text += symbols[offset];
      offset = length = 0;
    }
  return text;
}

// It begins in the low `bits` of the first byte.
std::optional<size_t> takeHpackInteger(std::string_view& block, int bits) {
  if (block.empty()) return std::nullopt;
  const size_t full = (size_t{1} << static_cast<unsigned>(bits)) - 1;
  size_t number = static_cast<uint8_t>(block.front()) & full;
  block.remove_prefix(1);
  if (number < full) return number;
  for (unsigned shift = 0; shift <= 28 && !block.empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(block.front());
    block.remove_prefix(1);
    number += size_t{byte & 0x7FU} << shift;
    if (byte < 0x80) return number;
  }
  return std::nullopt;
}

std::optional<std::string> takeHpackText(std::string_view& block) {
  const bool is_compressed = !block.empty() && static_cast<uint8_t>(block.front()) >= 0x80;
  const std::optional<size_t> size = takeHpackInteger(block, 7);
  if (!size || *size > block.size()) return std::nullopt;
  const std::string_view bytes = block.substr(0, *size);
  block.remove_prefix(*size);
  return is_compressed ? decodeHuffman(bytes) : std::string(bytes.substr(0, kLongestHpackText));
}

}  // namespace

std::optional<HpackField> HpackDecoder::fieldAt(size_t index) const {
  if (index == 0 || index > kHpackStaticEntries + table_.size()) return std::nullopt;
  if (index > kHpackStaticEntries) return table_[table_.size() - (index - kHpackStaticEntries)];
  if (index < kFirstStatusEntry || index >= kFirstStatusEntry + kStatusEntries.size())
    return HpackField{};
  return HpackField{":status", kStatusEntries[index - kFirstStatusEntry]};
}

std::optional<HpackField> HpackDecoder::takeLiteral(std::string_view& block, int index_bits) const {
  const std::optional<size_t> index = takeHpackInteger(block, index_bits);
  if (!index) return std::nullopt;
  std::optional<std::string> name;
  if (*index == 0)
    name = takeHpackText(block);
  else if (const std::optional<HpackField> known = fieldAt(*index))
    name = known->name;
  const std::optional<std::string> value = takeHpackText(block);
  if (!name || !value) return std::nullopt;
  return HpackField{*name, *value};
}

std::optional<std::vector<HpackField>> HpackDecoder::decode(std::string_view block) {
  std::vector<HpackField> fields;
  while (!block.empty()) {
    const auto first = static_cast<uint8_t>(block.front());
    const bool is_indexed = first >= 0x80;
    const bool joins_table = !is_indexed && first >= 0x40;
    if (first >= 0x20 && first < 0x40) {  // a new size of the table
      if (!takeHpackInteger(block, 5)) return std::nullopt;
      continue;
    }
    const std::optional<HpackField> field = is_indexed
                                                ? fieldAt(takeHpackInteger(block, 7).value_or(0))
                                                : takeLiteral(block, joins_table ? 6 : 4);
    if (!field || ++decoded_ > kMostHpackFields) return std::nullopt;
    if (joins_table) table_.push_back(*field);
    fields.push_back(*field);
  }
  return fields;
}

}  // namespace cctl::shim
