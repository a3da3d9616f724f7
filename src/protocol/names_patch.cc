#include "protocol/names_patch.h"

#include <algorithm>
#include <charconv>

#include "base/digest.h"
#include "protocol/define.h"
#include "protocol/frame.h"

namespace cctl::protocol {
namespace {

constexpr size_t kChecksumDigits = 16;

// Removes a number and the space after it from the front of `line`.
std::optional<size_t> takeByteCount(std::string_view& line) {
  size_t number = 0;
  const auto [end, error] = std::from_chars(line.data(), line.data() + line.size(), number);
  line.remove_prefix(static_cast<size_t>(end - line.data()));
  if (error != std::errc() || !line.starts_with(' ')) return std::nullopt;
  line.remove_prefix(1);
  return number;
}

std::optional<std::string> applyOnePatch(std::string_view patch, std::string_view old) {
  std::string result;
  result.reserve(old.size() + patch.size());
  while (!patch.empty()) {
    const size_t end = patch.find('\n');
    if (end == std::string_view::npos) return std::nullopt;
    std::string_view line = patch.substr(0, end);
    patch.remove_prefix(end + 1);
    const std::optional<size_t> keep = takeByteCount(line);
    const std::optional<size_t> drop = takeByteCount(line);
    if (!keep || !drop || *keep > old.size() || *drop > old.size() - *keep) return std::nullopt;
    result.append(old.substr(0, *keep)).append(line);
    old.remove_prefix(*keep + *drop);
  }
  result.append(old);
  return result;
}

}  // namespace

CCTL_DESCRIBE(PatchedService) {
  v("service", m.service), v("revision", m.revision), v("checksum", m.checksum);
  v("patches", m.patches);
}
CCTL_DESCRIBE(NamesPatchRequest) { v("services", m.services); }
CCTL_DESCRIBE(NamesPatchReply) { v.maybe("mismatched", m.mismatched); }

CCTL_DEFINE_REQUEST(NamesPatchRequest, "names-patch", kChange)
CCTL_DEFINE_REPLY(NamesPatchReply)

std::string listChecksum(std::string_view list) {
  return sha256Hex(list).substr(0, kChecksumDigits);
}

void PatchWriter::replace(std::string_view before, std::string_view after) {
  const auto head = static_cast<size_t>(
      std::mismatch(before.begin(), before.end(), after.begin(), after.end()).first -
      before.begin());
  before.remove_prefix(head);
  after.remove_prefix(head);
  kept_ += head;
  if (before.empty() && after.empty()) return;
  const auto tail = static_cast<size_t>(
      std::mismatch(before.rbegin(), before.rend(), after.rbegin(), after.rend()).first -
      before.rbegin());
  after.remove_suffix(tail);
  patch_ += fmt::format("{} {} {}\n", kept_, before.size() - tail, after);
  kept_ = tail;
}

std::optional<NamedService> applyPatches(const PatchedService& patched, uint64_t revision,
                                         std::string_view list) {
  NamedService result{patched.service, patched.revision, JsonText{std::string(list)}};
  if (revision >= patched.revision) return result;
  for (const std::string& patch : patched.patches) {
    std::optional<std::string> next = applyOnePatch(patch, result.endpoints.text);
    if (!next || next->size() > kMaxJsonPayload) return std::nullopt;
    result.endpoints.text = std::move(*next);
  }
  // A whole list is parsed with its request; this one has only been a string so far.
  if (listChecksum(result.endpoints.text) != patched.checksum ||
      !Json::accept(result.endpoints.text))
    return std::nullopt;
  return result;
}

}  // namespace cctl::protocol
