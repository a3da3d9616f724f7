#include "ops/fleet/shim_client.h"

#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <deque>
#include <utility>

#include "base/build.h"
#include "base/fd.h"
#include "protocol/watch.h"

namespace cctl::ops {

using protocol::Frame;
using protocol::FrameKind;

namespace {

constexpr int64_t kMostHeld = 4 << 20, kResumeBelow = 1 << 20;  // bytes that nobody has taken

constexpr Millis kAfterHeartbeat{30'000};

// What the transport says names the host, too.
std::string endedText(const std::string& host, std::string_view why) {
  if (why.starts_with(host + ": ")) why.remove_prefix(host.size() + 2);
  return fmt::format("{}: the connection to the shim ended: {}", host, why);
}

}  // namespace

// The frames that have arrived for one request; an eventfd, so that its thread can wait for them
// and for the cancel token in one poll.
struct ShimClient::Waiter {
  explicit Waiter(ShimClient& owner)
      : client(owner), event(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}
  ~Waiter() {
    for (const Frame& frame : frames) client.hold(frame, -1);
  }

  void put(Frame frame) {
    client.hold(frame, 1);
    {
      const std::lock_guard lock(mutex);
      frames.push_back(std::move(frame));
    }
    signal();
  }
  void end(const Error& error) {
    {
      const std::lock_guard lock(mutex);
      failure = error;
    }
    signal();
  }
  // Frames first: a reply that came before the link was lost still counts.
  std::optional<Result<Frame>> take() {
    const std::lock_guard lock(mutex);
    if (!frames.empty()) {
      Frame frame = std::move(frames.front());
      frames.pop_front();
      client.hold(frame, -1);
      return Result<Frame>(std::move(frame));
    }
    if (failure) return Result<Frame>(fail(*failure));
    eventfd_t drained = 0;
    (void)::eventfd_read(event.get(), &drained);  // nothing to read is fine: the poll will wait
    return std::nullopt;
  }
  // The shim's error, if that is the reply and has not been taken yet.
  Result<void> checkNotRefused() {
    const std::lock_guard lock(mutex);
    if (frames.empty() || frames.back().kind != FrameKind::kReply) return {};
    const auto reply = protocol::decodeReply<protocol::Empty>(frames.back().payload);
    if (!reply) return fail(reply.error().context(client.host_));
    return {};
  }
  void signal() { (void)::eventfd_write(event.get(), 1); }

  ShimClient& client;
  Fd event;
  std::mutex mutex;
  std::deque<Frame> frames;
  std::optional<Error> failure;
};

namespace {

Result<void> waitFor(int event, Deadline deadline, const CancelToken* cancel,
                     const std::string& host) {
  if (cancel && cancel->cancelled()) return fail(Code::kCancelled, "{}: interrupted", host);
  if (deadline.passed())
    return fail(
        Error{Code::kUnreachable, host + ": no answer from the shim in time", Cause::kShimSilent});
  std::array<pollfd, 2> fds = {pollfd{event, POLLIN, 0},
                               pollfd{cancel ? cancel->fd() : -1, POLLIN, 0}};
  if (::poll(fds.data(), fds.size(), deadline.pollTimeout()) < 0 && errno != EINTR)
    return failErrno(errno, "poll");
  return {};
}

}  // namespace

ShimClient::ShimClient(std::unique_ptr<ssh::Stream> stream, std::string host)
    : stream_(std::move(stream)), host_(std::move(host)) {
  stream_->setOnData([this](std::string_view bytes) { onData(bytes); });
  stream_->setOnClose([this](const Error& error) { onClose(error); });
}

// close() returns only when no callback runs any more, so members may go afterwards.
ShimClient::~ShimClient() { close("it was closed"); }

void ShimClient::close(const std::string& why) {
  stream_->close();
  onClose({Code::kUnreachable, why});
}

std::optional<Error> ShimClient::failure() const {
  const std::lock_guard lock(mutex_);
  return broken_;
}

Result<void> ShimClient::checkTakes(protocol::RequestEffect effect) const {
  if (effect != protocol::RequestEffect::kNewWork || !isOlderRelease(version_, thisBuild().version))
    return {};
  return fail(Code::kRefused, "{}", upgradeClusterText(host_, version_));
}

void ShimClient::begin(const std::string& payload, const OnPayload& on_payload,
                       OnPayloadItem on_item) {
  uint32_t id = 0;
  std::optional<Error> broken;
  {
    const std::lock_guard lock(mutex_);
    broken = broken_;
    if (!broken) sent_.emplace(id = next_id_++, on_payload);
    if (!broken && on_item) subscriptions_.emplace(id, std::move(on_item));
  }
  if (broken) return on_payload(fail(*broken));
  // Never waits: a queue that is full is that of a host which takes nothing.
  const auto written = stream_->write(protocol::encodeFrame(FrameKind::kRequest, id, payload),
                                      Deadline::in(Millis(0)));
  if (!written) tell(id, fail(Code::kUnreachable, "{}: {}", host_, written.error().message));
}

// Once: whoever takes it out of the map tells.
void ShimClient::tell(uint32_t id, const Result<std::string>& payload) {
  OnPayload on_payload;
  {
    const std::lock_guard lock(mutex_);
    subscriptions_.erase(id);
    auto node = sent_.extract(id);
    if (!node) return;
    on_payload = std::move(node.mapped());
  }
  on_payload(payload);
}

// Whoever asked may take its time, as a pager does: the far end waits then, and not our memory.
void ShimClient::hold(const Frame& frame, int times) {
  const std::lock_guard lock(holding_);
  held_ += times * static_cast<int64_t>(frame.payload.size());
  const bool paused = held_ > (paused_ ? kResumeBelow : kMostHeld);
  if (std::exchange(paused_, paused) != paused) stream_->pause(paused);
}

void ShimClient::noteSignOfLife() {
  awaits_ping_ = false;
  has_missed_deadline_ = false;
  is_quiet_ = false;
}

std::optional<Millis> ShimClient::findHang(Millis patience) {
  constexpr Millis kPingTakes{5'000};
  if (const std::lock_guard holding(holding_); paused_) noteSignOfLife();  // its answer is not read
  std::unique_lock lock(mutex_);  // the services of one command may call this side by side
  if (broken_) return std::nullopt;
  const bool owes_answer = has_missed_deadline_ || !waiters_.empty();
  const SteadyTime now = std::chrono::steady_clock::now();
  if (awaits_ping_) {
    // A long gap between two calls means that this process was suspended, and not the shim.
    unanswered_ += std::min(std::chrono::duration_cast<Millis>(now - checked_at_), Millis(2'000));
    checked_at_ = now;
    const bool is_hung = unanswered_ >= (has_missed_deadline_ ? kPingTakes : patience);
    return is_hung ? std::optional(unanswered_) : std::nullopt;
  }
  if (!is_quiet_.exchange(true) || !owes_answer) return std::nullopt;
  awaits_ping_ = true;
  checked_at_ = now;
  unanswered_ = Millis(0);
  lock.unlock();
  begin(protocol::encodeRequest(protocol::PingRequest{}), [](const Result<std::string>&) {});
  return std::nullopt;
}

void ShimClient::onData(std::string_view bytes) {
  noteSignOfLife();
  decoder_.feed(bytes);
  for (;;) {
    auto next = decoder_.next();
    if (!next) return onClose(next.error());
    if (!*next) return;
    if ((*next)->kind == FrameKind::kReply && (*next)->id == 0) return onLastWord((*next)->payload);
    std::shared_ptr<Waiter> waiter;
    {
      const std::lock_guard lock(mutex_);
      const auto found = waiters_.find((*next)->id);
      if (found != waiters_.end()) waiter = found->second;
    }
    if (waiter)
      waiter->put(std::move(**next));
    else if ((*next)->kind == FrameKind::kReply)  // or of a request that was given up
      tell((*next)->id, (*next)->payload);
    else if (const auto taken = deliver(**next); !taken)
      return onClose(taken.error());
  }
}

Result<void> ShimClient::deliver(const Frame& item) {
  std::unique_lock lock(mutex_);
  const auto found = subscriptions_.find(item.id);
  if (found == subscriptions_.end() || broken_) return {};
  const OnPayloadItem on_item = found->second;
  lock.unlock();
  return on_item(item.payload);
}

void ShimClient::onClose(const Error& error) {
  breakOff({Code::kUnreachable, endedText(host_, error.message), error.cause});
}

// Why it hangs up, whatever was asked: a reply to request 0 (PROTOCOL.md).
void ShimClient::onLastWord(std::string_view payload) {
  const auto reply = protocol::decodeReply<protocol::Empty>(payload);
  if (!reply && reply.error().code == Code::kRefused) return breakOff(reply.error().context(host_));
  onClose(reply ? Error{Code::kCorrupt, "a reply to nothing"} : reply.error());
}

void ShimClient::breakOff(const Error& error) {
  std::map<uint32_t, OnPayload> sent;
  {
    const std::lock_guard lock(mutex_);
    if (broken_) return;
    broken_ = error;
    for (const auto& [id, waiter] : waiters_) waiter->end(*broken_);
    sent.swap(sent_);
  }
  for (const auto& [id, on_payload] : sent) on_payload(fail(*failure()));
}

std::shared_ptr<ShimClient::Waiter> ShimClient::add(uint32_t& id) {
  auto waiter = std::make_shared<Waiter>(*this);
  const std::lock_guard lock(mutex_);
  id = next_id_++;
  if (broken_) waiter->end(*broken_);
  waiters_[id] = waiter;
  return waiter;
}

void ShimClient::remove(uint32_t id) {
  const std::lock_guard lock(mutex_);
  waiters_.erase(id);
}

Result<std::string> ShimClient::exchange(const std::string& payload, Deadline deadline,
                                         const CancelToken* cancel, const OnItem& on_item,
                                         Millis each) {
  uint32_t id = 0;
  const std::shared_ptr<Waiter> waiter = add(id);
  const auto run = [&]() -> Result<std::string> {
    CCTL_CHECK(send(protocol::encodeFrame(FrameKind::kRequest, id, payload), deadline, cancel));
    Upload upload(*this, id, deadline, cancel);
    for (;;) {
      auto frame = waiter->take();
      if (!frame) {
        CCTL_CHECK(waitFor(waiter->event.get(), deadline, cancel, host_));
        continue;
      }
      if (!*frame) return fail(frame->error());
      if ((*frame)->kind == FrameKind::kReply) return std::move((*frame)->payload);
      const Result<void> taken = on_item ? on_item(**frame, upload) : Result<void>();
      if (!taken && taken.error().code == Code::kFailed) CCTL_CHECK(waiter->checkNotRefused());
      CCTL_CHECK(taken);
      // Without a receiver, an item is a heartbeat: the shim is still working on a start or stop.
      if (!on_item && deadline.time() < Deadline::in(kAfterHeartbeat).time())
        deadline = Deadline::in(kAfterHeartbeat);
      if (each > Millis(0)) deadline = Deadline::in(each);
    }
  };
  auto outcome = run();
  remove(id);
  if (!outcome && outcome.error().cause == Cause::kShimSilent) has_missed_deadline_ = true;
  // The shim may still be at work on it; an error to say so changes nothing any more.
  if (!outcome)
    (void)stream_->write(protocol::encodeFrame(FrameKind::kCancel, id, ""),
                         Deadline::in(Millis(100)));
  return outcome;
}

// A stream that has ended says how its far end did, e.g. by the exit status of the relay: to us
// that is a lost connection.
Result<void> ShimClient::send(const std::string& frame, Deadline deadline,
                              const CancelToken* cancel) {
  auto written = stream_->write(frame, deadline, cancel);
  if (written) return written;
  if (const auto broken = failure()) return fail(*broken);
  if (written.error().code != Code::kFailed) return written;
  return fail(
      Error{Code::kUnreachable, endedText(host_, written.error().message), written.error().cause});
}

Result<void> ShimClient::Upload::resume() {
  deadline_ = Deadline::in(kAfterHeartbeat);
  return data("+");
}

// A shim drops the data of a request that has failed, as on a full disk, so the rest is not sent.
Result<void> ShimClient::Upload::data(std::string_view bytes) {
  std::shared_ptr<Waiter> waiter;
  {
    const std::lock_guard lock(client_.mutex_);
    if (const auto found = client_.waiters_.find(id_); found != client_.waiters_.end())
      waiter = found->second;
  }
  while (!bytes.empty()) {
    // Not the shim's own code, which a caller that relays data would take for its source's.
    if (waiter && !waiter->checkNotRefused())
      return fail(Code::kFailed, "{}: the upload was refused", client_.host_);
    const std::string_view part = bytes.substr(0, 64 * 1024);
    CCTL_CHECK(
        client_.send(protocol::encodeFrame(FrameKind::kData, id_, part), deadline_, cancel_));
    client_.noteSignOfLife();  // on a slow link, a ping waits behind the data
    bytes.remove_prefix(part.size());
  }
  return {};
}

Result<void> ShimClient::Upload::end() {
  return client_.send(protocol::encodeFrame(FrameKind::kEnd, id_, ""), deadline_, cancel_);
}

}  // namespace cctl::ops
