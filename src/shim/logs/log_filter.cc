#include "shim/logs/log_filter.h"

#include <algorithm>

namespace cctl::shim {
namespace {

constexpr std::string_view kStampShape = "2026-01-01T00:00:00.000Z";
constexpr size_t kLongestPartialLine = 1U << 20;

std::string stampOf(const std::optional<WallTime>& time) {
  return time ? formatTimeFixed(*time) : "";
}

// The length of "TIME STREAM "; 0 for a line that something else has written into the file.
size_t prefixLength(std::string_view line) {
  const size_t length = kStampShape.size() + 3;
  const bool has_prefix = line.size() >= length && line[kStampShape.size() - 1] == 'Z' &&
                          line[kStampShape.size()] == ' ' && line[length - 1] == ' ';
  return has_prefix ? length : 0;
}

}  // namespace

LogFilter::LogFilter(const protocol::LogsRequest& request)
    : since_(stampOf(request.since)),
      until_(stampOf(request.until)),
      grep_(request.grep),
      context_(static_cast<size_t>(std::clamp(request.context, 0, protocol::kMostContextLines))) {}

LogFilter::LogFilter(std::string grep, int context)
    : grep_(std::move(grep)),
      context_(static_cast<size_t>(std::clamp(context, 0, protocol::kMostContextLines))),
      is_plain_(true) {}

void LogFilter::take(std::string_view prefix, std::string_view text, std::string& selected) {
  const bool matches = text.contains(grep_);
  if (!matches && after_ == 0) {
    if (context_ == 0) return;
    before_.push_back(fmt::format("{}{}\n", prefix, text));
    if (before_.size() > context_) before_.pop_front();
    return;
  }
  after_ = matches ? context_ : after_ - 1;
  for (; !before_.empty(); before_.pop_front()) selected += before_.front();
  selected.append(prefix).append(text) += '\n';
}

std::string LogFilter::select(std::string_view bytes, const std::vector<std::string>& secrets) {
  if (secrets != secrets_) {
    secrets_ = secrets;
    mask_ = OutputMask(secrets);
  }
  partial_ += bytes;
  if (partial_.size() > kLongestPartialLine && !partial_.ends_with('\n'))
    partial_.insert(mask_.safeCutOf(partial_), 1, '\n');
  std::string lines;
  std::string_view rest = partial_;
  for (size_t end = 0; !is_past_end_ && (end = rest.find('\n')) != std::string_view::npos;
       rest.remove_prefix(end + 1)) {
    const std::string_view line = rest.substr(0, end);
    const std::string_view prefix = line.substr(0, is_plain_ ? 0 : prefixLength(line));
    if (!prefix.empty()) stamp_ = prefix.substr(0, kStampShape.size());
    is_past_end_ = !until_.empty() && stamp_ > until_;
    if (is_past_end_ || stamp_ < since_ || (line.empty() && !is_plain_)) continue;
    const std::string_view text = line.substr(prefix.size());
    if (secrets.empty())
      take(prefix, text, lines);
    else
      take(prefix, mask_.apply(text), lines);
  }
  partial_.erase(0, partial_.size() - rest.size());
  return lines;
}

std::vector<std::string> LogFilter::feed(std::string_view bytes,
                                         const std::vector<std::string>& secrets) {
  const std::string selected = select(bytes, secrets);
  std::vector<std::string> lines;
  for (size_t at = 0; at < selected.size(); at += lines.back().size())
    lines.push_back(selected.substr(at, selected.find('\n', at) + 1 - at));
  return lines;
}

}  // namespace cctl::shim
