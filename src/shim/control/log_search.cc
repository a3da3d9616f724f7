#include "shim/control/log_search.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "shim/logs/log_filter.h"

namespace cctl::shim {
namespace {

size_t countLines(std::string_view text) {
  return static_cast<size_t>(std::ranges::count(text, '\n'));
}

// The size of the first `most` lines, which are subtracted from `most`.
size_t takeLines(std::string_view text, size_t& most) {
  size_t end = 0;
  for (; most > 0 && end < text.size(); --most) end = text.find('\n', end) + 1;
  return end;
}

// Reads a part of the log in each turn of the loop, and sends its lines at once.
//
// A search for the last N matches first reads up to the present end, and counts them. It keeps the
// last N meanwhile, if they fit into one frame. Otherwise it reads the log again, and skips the
// earlier ones. So its memory does not grow with the result.
class LogSearch final : public Request, public std::enable_shared_from_this<LogSearch> {
 public:
  LogSearch(Host& host, std::shared_ptr<LogFile> log, const protocol::LogsRequest& request,
            std::function<std::vector<std::string>()> secrets, Responder responder)
      : host_(host),
        log_(std::move(log)),
        request_(request),
        secrets_(std::move(secrets)),
        responder_(std::move(responder)),
        filter_(request),
        wanted_(static_cast<size_t>(std::max(request.lines, 0))),
        is_counting_(request.searches() && !request.from && !request.takes_all && wanted_ > 0),
        start_(findStart()),
        end_(log_->tail(0)),
        position_(start_),
        began_(host.loop.clock().wall()) {
    if (!request_.follow && !request_.from && !takesAll()) left_ = wanted_;
    if (request_.follow) subscription_ = log_->subscribe([this] { wake(); });
  }
  ~LogSearch() override {
    if (request_.follow) log_->unsubscribe(subscription_);
  }

  void wake() {
    if (std::exchange(is_waking_, true)) return;
    host_.loop.soon([weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->turn();
    });
  }
  void onDrained() override { wake(); }
  void onData(std::string_view /*any*/) override {
    sent_ = 0;
    wake();
  }

 private:
  bool takesAll() const { return request_.searches() && request_.takes_all; }
  bool isWindowFull() const { return request_.window > 0 && sent_ >= request_.window; }
  size_t partSize() const {
    constexpr size_t kSmallestPart = 32U << 10;
    if (is_counting_ || request_.window == 0) return protocol::kMaxDataPayload;
    return std::clamp<size_t>(request_.window, kSmallestPart, protocol::kMaxDataPayload);
  }

  LogFile::Position findStart() const {
    if (request_.from) return *request_.from;
    return is_counting_ || takesAll() ? log_->startOfFileAt(request_.since.value_or(WallTime{}))
                                      : log_->tail(static_cast<int>(wanted_));
  }

  // A service may write faster than this reads. After a gap, the former end may be gone.
  bool hasPassedFormerEnd() const {
    return (position_.inode == end_.inode && position_.offset >= end_.offset) ||
           (has_gap_ && position_.time > began_);
  }

  void turn() {
    is_waking_ = false;
    if (responder_.congested() || isWindowFull()) return;
    bool is_gap = false;
    const std::string bytes = log_->read(position_, partSize(), &is_gap);
    const std::string lines = filter_->select(is_gap ? "\n" : std::string_view(bytes), secrets_());
    has_gap_ |= is_gap;
    const bool is_at_present = bytes.empty() || filter_->isPastEnd() || hasPassedFormerEnd();
    if (is_counting_) {
      count(lines);
      if (is_at_present) endCounting();
      return wake();
    }
    sendWanted(lines);
    if (is_gap) {  // no search hides that, and the count of earlier matches no longer holds
      send(std::string_view(bytes).substr(bytes.starts_with('\n') ? 1 : 0));
      to_skip_ = 0;
    }
    const bool is_done =
        request_.follow ? bytes.empty() && log_->closed() : is_at_present || left_ == size_t{0};
    if (is_done) return responder_.reply(protocol::encodeReply(protocol::Empty{}));
    const protocol::LogsItem mark{position_, is_at_present && !std::exchange(was_at_present_, true),
                                  isWindowFull()};
    if (request_.window > 0 && (mark.is_at_present || mark.waits))
      responder_.item(protocol::encodeReply(mark));
    if (!bytes.empty()) wake();
  }

  void count(const std::string& lines) {
    const size_t more = countLines(lines);
    size_t surplus = std::max(std::min(matches_, wanted_) + more, wanted_) - wanted_;
    matches_ += more;
    if (!last_matches_) return;
    last_matches_->append(lines);
    last_matches_->erase(0, takeLines(*last_matches_, surplus));
    if (last_matches_->size() > protocol::kMaxDataPayload) last_matches_.reset();
  }

  void endCounting() {
    is_counting_ = false;
    if (last_matches_) {
      send(*std::exchange(last_matches_, std::nullopt));
      sent_ = 0;  // the next turn must come, to end the request or to mark the present
      if (left_) left_ = 0;
      return;
    }
    to_skip_ = matches_ - std::min(matches_, wanted_);
    position_ = start_;
    filter_.emplace(request_);
  }

  void sendWanted(std::string_view lines) {
    lines.remove_prefix(takeLines(lines, to_skip_));
    send(left_ ? lines.substr(0, takeLines(lines, *left_)) : lines);
  }

  void send(std::string_view lines) {
    sent_ += lines.size();
    while (!lines.empty()) {
      const std::string_view part = lines.substr(0, protocol::kMaxDataPayload);
      lines.remove_prefix(part.size());
      responder_.data(part);
      if (request_.positions) responder_.item(protocol::encodeReply(position_));
    }
  }

  Host& host_;
  const std::shared_ptr<LogFile> log_;
  const protocol::LogsRequest request_;
  const std::function<std::vector<std::string>()> secrets_;
  const Responder responder_;
  std::optional<LogFilter> filter_;
  const size_t wanted_;
  bool is_counting_;
  const LogFile::Position start_;
  const LogFile::Position end_;  // of the log when the request came
  LogFile::Position position_;
  const WallTime began_;
  size_t matches_ = 0;
  std::optional<std::string> last_matches_ = std::string();  // nullopt: they are too long
  size_t to_skip_ = 0;                                       // lines
  std::optional<size_t> left_;                               // lines; nullopt: all that come
  uint64_t sent_ = 0;                                        // bytes of this window
  bool has_gap_ = false;
  bool was_at_present_ = false;
  bool is_waking_ = false;
  uint64_t subscription_ = 0;
};

}  // namespace

std::shared_ptr<Request> beginLogSearch(Host& host, std::shared_ptr<LogFile> log,
                                        const protocol::LogsRequest& request,
                                        std::function<std::vector<std::string>()> secrets,
                                        const Responder& responder) {
  auto search =
      std::make_shared<LogSearch>(host, std::move(log), request, std::move(secrets), responder);
  search->wake();
  return search;
}

}  // namespace cctl::shim
