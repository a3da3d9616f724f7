#include "shim/control/log_search.h"

#include <deque>

#include "shim/logs/log_filter.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostHeldBytes = 8U << 20;

// A search reads the log up to its present end, a part in each turn of the loop, and keeps the
// last matches. Without one, the last lines are known in advance and are sent as they are read.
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
        is_searching_(request.searches() && !request.from && wanted_ > 0),
        position_(request.from    ? *request.from
                  : is_searching_ ? log_->startOfFileAt(request.since.value_or(WallTime{}))
                                  : log_->tail(static_cast<int>(wanted_))),
        began_(host.loop.clock().wall()) {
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

 private:
  void turn() {
    is_waking_ = false;
    if (responder_.congested()) return;
    if (!is_searching_ && !held_.empty()) return sendSome();
    if (is_read_) return responder_.reply(protocol::encodeReply(protocol::Empty{}));
    const std::string bytes = log_->read(position_, protocol::kMaxDataPayload);
    for (std::string& line : filter_.feed(bytes, secrets_())) hold(std::move(line));
    // A service may write faster than this reads.
    const bool is_at_present = bytes.empty() || filter_.isPastEnd() || position_.time > began_;
    if (request_.follow && bytes.empty() && !is_searching_ && !log_->closed()) return;
    is_searching_ = is_searching_ && !is_at_present;
    is_read_ = request_.follow ? bytes.empty() && log_->closed() : is_at_present;
    wake();
  }

  void hold(std::string line) {
    if (!is_searching_ && !request_.follow && !request_.from && passed_++ >= wanted_) return;
    held_bytes_ += line.size();
    held_.push_back(std::move(line));
    while (is_searching_ && (held_.size() > wanted_ || held_bytes_ > kMostHeldBytes)) {
      has_dropped_ |= held_.size() <= wanted_;
      held_bytes_ -= held_.front().size();
      held_.pop_front();
    }
  }

  void sendSome() {
    std::string text;
    if (std::exchange(has_dropped_, false))
      text = fmt::format("{} E [clusterctl] earlier matches are left out; narrow the search\n",
                         held_.front().substr(0, held_.front().find(' ')));
    for (; !held_.empty() && text.size() + held_.front().size() <= protocol::kMaxDataPayload;
         held_.pop_front())
      text += held_.front();
    if (text.empty()) {
      text = held_.front().substr(0, protocol::kMaxDataPayload);
      held_.front().erase(0, text.size());
    }
    responder_.data(text);
    if (request_.positions) responder_.item(protocol::encodeReply(position_));
    wake();
  }

  Host& host_;
  const std::shared_ptr<LogFile> log_;
  const protocol::LogsRequest request_;
  const std::function<std::vector<std::string>()> secrets_;
  const Responder responder_;
  LogFilter filter_;
  const size_t wanted_;
  bool is_searching_;
  LogFile::Position position_;
  const WallTime began_;
  std::deque<std::string> held_;
  size_t held_bytes_ = 0;  // while it searches
  size_t passed_ = 0;
  bool has_dropped_ = false;
  bool is_read_ = false;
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
