#include "protocol/file_list.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

#include "protocol/define.h"

namespace cctl::protocol {
namespace {

constexpr size_t kMaxFileLine = 4096;

std::string_view takeListField(std::string_view& line) {
  const std::string_view field = line.substr(0, line.find('\t'));
  line.remove_prefix(std::min(field.size() + 1, line.size()));
  return field;
}

bool parseFileLine(std::string_view line, ReleaseFile& file) {
  file.path = takeListField(line);
  const std::string_view kind = takeListField(line);
  if (kind == "l") {
    file.link = line;
    return !line.empty();
  }
  const std::string_view size = takeListField(line);
  const auto [end, error] = std::from_chars(size.begin(), size.end(), file.size);
  file.executable = kind == "x";
  file.sha256 = line;
  return (kind == "f" || kind == "x") && error == std::errc() && end == size.end();
}

}  // namespace

CCTL_DESCRIBE(PushListStart) {
  v.maybe("has_base", m.has_base), v.maybe("has_packed_list", m.has_packed_list);
}
CCTL_DEFINE_REPLY(PushListStart)
CCTL_DESCRIBE(PushListRequest) {
  v.maybe("base_digest", m.base_digest), v.maybe("packed_list", m.packed_list);
}

CCTL_DEFINE_OP(PushListRequest, "push-list", kNewWork)

template <>
std::string encodeRequest(const PushListRequest& request) {
  Json json = encode(request.release);
  json["op"] = opOf<PushListRequest>();
  if (!request.base_digest.empty()) json["base_digest"] = request.base_digest;
  if (!request.packed_list.empty()) json["packed_list"] = request.packed_list;
  return dumpJson(json);
}

template <>
Result<PushListRequest> decode(const Json& json) {
  CCTL_TRY(PushListRequest request, decodeFields<PushListRequest>(json));
  CCTL_TRY(request.release, decode<PushRequest>(json));
  return request;
}

std::vector<ReleaseFile> applyListDifference(const std::vector<ReleaseFile>& base,
                                             std::vector<ReleaseFile> difference) {
  const auto by_path = [](const ReleaseFile& a, const ReleaseFile& b) { return a.path < b.path; };
  std::sort(difference.begin(), difference.end(), by_path);
  std::vector<ReleaseFile> files;
  std::set_union(difference.begin(), difference.end(), base.begin(), base.end(),
                 std::back_inserter(files), by_path);
  std::erase_if(files, [](const ReleaseFile& file) { return file.sha256 == kRemovedFile; });
  return files;
}

void appendFileLine(const ReleaseFile& file, std::string& text) {
  text += file.link.empty() ? fmt::format("{}\t{}\t{}\t{}\n", file.path,
                                          file.executable ? 'x' : 'f', file.size, file.sha256)
                            : fmt::format("{}\tl\t{}\n", file.path, file.link);
}

Result<void> takeFileLines(std::string& text, std::vector<ReleaseFile>& files) {
  size_t at = 0;
  for (size_t end = text.find('\n'); end != std::string::npos; end = text.find('\n', at)) {
    if (files.size() == kMaxListedFiles)
      return fail(Code::kRefused, "the file list has more than {} files", kMaxListedFiles);
    if (end - at > kMaxFileLine ||
        !parseFileLine(std::string_view(text).substr(at, end - at), files.emplace_back()))
      return fail(Code::kCorrupt, "line {} of the file list is malformed", files.size());
    at = end + 1;
  }
  text.erase(0, at);
  if (text.size() > kMaxFileLine)
    return fail(Code::kCorrupt, "a line of the file list is too long");
  return {};
}

}  // namespace cctl::protocol
