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

void LogFilter::take(std::string line, bool matches, std::vector<std::string>& selected) {
  before_.push_back(std::move(line));
  if (!matches && after_ == 0) {
    if (before_.size() > context_) before_.pop_front();
    return;
  }
  after_ = matches ? context_ : after_ - 1;
  for (; !before_.empty(); before_.pop_front()) selected.push_back(std::move(before_.front()));
}

std::vector<std::string> LogFilter::feed(std::string_view bytes,
                                         const std::vector<std::string>& secrets) {
  if (secrets != secrets_) {
    secrets_ = secrets;
    mask_ = OutputMask(secrets);
  }
  partial_ += bytes;
  if (partial_.size() > kLongestPartialLine && !partial_.ends_with('\n'))
    partial_.insert(mask_.safeCutOf(partial_), 1, '\n');
  std::vector<std::string> lines;
  std::string_view rest = partial_;
  for (size_t end = 0; !is_past_end_ && (end = rest.find('\n')) != std::string_view::npos;
       rest.remove_prefix(end + 1)) {
    const std::string_view line = rest.substr(0, end);
    const std::string_view prefix = line.substr(0, is_plain_ ? 0 : prefixLength(line));
    const std::string_view stamp = prefix.substr(0, kStampShape.size());
    is_past_end_ = !until_.empty() && stamp > until_;
    if (is_past_end_ || stamp < since_ || (line.empty() && !is_plain_)) continue;
    std::string_view text = line.substr(prefix.size());
    const std::string masked = secrets.empty() ? "" : mask_.apply(text);
    if (!secrets.empty()) text = masked;
    const bool matches = text.find(grep_) != std::string_view::npos;
    if (matches || context_ > 0) take(fmt::format("{}{}\n", prefix, text), matches, lines);
  }
  partial_.erase(0, partial_.size() - rest.size());
  return lines;
}

}  // namespace cctl::shim
