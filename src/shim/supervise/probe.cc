#include "shim/supervise/probe.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <optional>
#include <string_view>

#include "shim/supervise/check_log.h"
#include "shim/supervise/grpc_health.h"
#include "shim/supervise/http_response.h"

namespace cctl::shim {
namespace {

using protocol::ProbeKind;

constexpr Millis kFirstInterval{20};
constexpr Millis kLongestInterval{250};
constexpr Millis kSettle{250};
constexpr Millis kFirstLook{1};  // at who has taken a connection
constexpr Millis kLongestLook{50};
constexpr size_t kMaxResponse = 256u << 10;  // bytes that an HTTP probe reads
constexpr Millis kBodyWait{500};             // for the rest of a response with an accepted status
constexpr Millis kHeldUp{100};               // after the time that was set

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = 0;
};

std::optional<SocketAddress> parseAddress(const std::string& text, int port) {
  SocketAddress address;
  auto* v4 = reinterpret_cast<sockaddr_in*>(&address.storage);
  if (::inet_pton(AF_INET, text.c_str(), &v4->sin_addr) == 1) {
    v4->sin_family = AF_INET;
    v4->sin_port = htons(static_cast<uint16_t>(port));
    address.length = sizeof(sockaddr_in);
    return address;
  }
  auto* v6 = reinterpret_cast<sockaddr_in6*>(&address.storage);
  if (::inet_pton(AF_INET6, text.c_str(), &v6->sin6_addr) != 1) return std::nullopt;
  v6->sin6_family = AF_INET6;
  v6->sin6_port = htons(static_cast<uint16_t>(port));
  address.length = sizeof(sockaddr_in6);
  return address;
}

std::string printable(std::string_view text) {
  std::string shown(text.substr(0, 300));
  for (char& c : shown)
    if (static_cast<unsigned char>(c) < 0x20) c = ' ';
  shown.erase(shown.find_last_not_of(' ') + 1);
  return shown;
}

// Common to all: the callback at most once, last, and the deadline.
class Attempt : public ProbeAttempt {
 public:
  Attempt(EventLoop& loop, const ProbeTarget& target, Done done)
      : loop_(loop),
        of_silence_(target.excuses_silence ? Verdict::kUnheard : Verdict::kBad),
        done_(std::move(done)) {
    const Millis timeout = target.attempt_timeout;
    const SteadyTime due = loop_.now() + timeout;
    deadline_ = loop_.after(timeout, [this, due, timeout] {
      if (loop_.now() - due < kHeldUp) return finish(at_deadline_, late_ + detail_);
      // Not the service was late, but this process: what came meanwhile has not been read.
      deadline_ = loop_.after(timeout, [this] { finish(at_deadline_, late_ + detail_); });
    });
  }

 protected:
  // This object may be gone when it returns.
  void finish(Verdict verdict, std::string answer) {
    command_.reset();
    const Done done = std::exchange(done_, nullptr);
    if (done) done(verdict, std::move(answer));
  }

  EventLoop& loop_;
  const Verdict of_silence_;
  Verdict at_deadline_ = of_silence_;
  std::string late_ = "no answer in time";
  std::string detail_;
  std::unique_ptr<Command> command_;  // of an exec probe

 private:
  Done done_;
  Timer deadline_;
};

// Of a socket of ours, not of whoever listens.
bool isForWant(int error) {
  return error == EADDRNOTAVAIL || error == EAGAIN || error == EMFILE || error == ENFILE ||
         error == ENOBUFS || error == ENOMEM;
}

// tcp: connects. http: asks for the path as well. grpc: calls the health service.
class SocketAttempt final : public Attempt {
 public:
  SocketAttempt(EventLoop& loop, const ProbeTarget& target, Done done)
      : Attempt(loop, target, std::move(done)),
        target_(target),
        wanting_(!target.addresses.empty()) {
    timer_ = loop_.after(Millis(0), [this] { connectNext("no address to try"); });
  }

  bool wasOnlyLate() const override { return has_asked_ && socket_ && answer_.empty(); }

 private:
  // Whoever began it may keep it until the next attempt: a socket that has ended, or can be written
  // to, would tell the loop so without end.
  void conclude(Verdict verdict, std::string answer) {
    watch_.reset();
    socket_.reset();
    answer_ = std::string();
    finish(verdict, std::move(answer));
  }

  void connectNext(std::string why) {
    watch_.reset();
    socket_.reset();
    while (next_ < target_.addresses.size()) {
      const std::string& text = target_.addresses[next_++];
      const auto address = parseAddress(text, target_.port);
      if (!address) continue;
      detail_ = fmt::format(" from {}:{}", text, target_.port);
      if (begin(*address)) return;
      wanting_ = wanting_ && isForWant(errno);
      refused_ |= errno == ECONNREFUSED;
      why = std::strerror(errno) + detail_;
    }
    finish(wanting_ ? Verdict::kUnheard : refused_ ? Verdict::kBad : of_silence_, why);
  }

  bool begin(const SocketAddress& address) {
    const int family = address.storage.ss_family;
    const int type = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
    socket_ =
        target_.open_socket ? target_.open_socket(family, type) : Fd(::socket(family, type, 0));
    if (!socket_) return false;
    const auto* raw = reinterpret_cast<const sockaddr*>(&address.storage);
    if (::connect(socket_.get(), raw, address.length) != 0 && errno != EINPROGRESS) return false;
    watch_ = loop_.watch(socket_.get(), EPOLLOUT, [this](uint32_t) { onConnected(); });
    return true;
  }

  void onConnected() {
    int error = 0;
    socklen_t length = sizeof error;
    ::getsockopt(socket_.get(), SOL_SOCKET, SO_ERROR, &error, &length);
    wanting_ = wanting_ && error != 0 && isForWant(error);
    refused_ |= error == ECONNREFUSED;
    if (error != 0) return connectNext(std::strerror(error) + detail_);
    watch_.reset();
    checkLog().note(socket_.get(), loop_.now());
    if (target_.taker) return look();
    ask();
  }

  // A connection to a port that others share is asked nothing before it is known whose it is:
  // whoever else has it sees it come and go.
  void look() {
    const auto [address, port] = ownEnd();
    const Taker taker = target_.taker(address, port);
    if (taker == Taker::kService) return ask();
    // Of the next connection nobody may have taken yet when the time is up.
    others_took_ = others_took_ || taker == Taker::kAnother;
    at_deadline_ = others_took_ ? Verdict::kUnheard : of_silence_;
    late_ =
        others_took_
            ? "another process on the same port takes every connection (`notify` tells them apart)"
            : "no process has taken the connection";
    timer_ = loop_.after(interval_, [this, again = taker == Taker::kAnother] {
      if (!again) return look();
      --next_;
      connectNext("");
    });
    interval_ = std::min(interval_ * 2, kLongestLook);
  }

  std::pair<std::string, int> ownEnd() const {
    SocketAddress own;
    own.length = sizeof own.storage;
    ::getsockname(socket_.get(), reinterpret_cast<sockaddr*>(&own.storage), &own.length);
    std::array<char, INET6_ADDRSTRLEN> text{};
    const auto* v4 = reinterpret_cast<const sockaddr_in*>(&own.storage);
    const auto* v6 = reinterpret_cast<const sockaddr_in6*>(&own.storage);
    const bool is_v4 = own.storage.ss_family == AF_INET;
    const void* address = is_v4 ? static_cast<const void*>(&v4->sin_addr) : &v6->sin6_addr;
    ::inet_ntop(own.storage.ss_family, address, text.data(), text.size());
    return {text.data(), ntohs(is_v4 ? v4->sin_port : v6->sin6_port)};
  }

  void ask() {
    at_deadline_ = of_silence_;
    late_ = "no answer in time";
    if (target_.probe.kind == ProbeKind::kTcp) return conclude(Verdict::kGood, "connected");
    if (!send(request())) return conclude(Verdict::kBad, "the connection was closed at once");
    has_asked_ = true;
    watch_ = loop_.watch(socket_.get(), EPOLLIN, [this](uint32_t) { onAnswer(); });
  }

  std::string request() const {
    const std::string local = fmt::format("localhost:{}", target_.port);
    if (target_.probe.kind == ProbeKind::kGrpc) return grpcHealthRequest(local, target_.probe.path);
    const std::string& host = target_.probe.host;
    return fmt::format(
        "GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: clusterctl-shim\r\n"
        "Accept: */*\r\nConnection: close\r\n{}\r\n",
        target_.probe.path, host.empty() ? local : host,
        target_.claims_https ? "X-Forwarded-Proto: https\r\n" : "");
  }

  // A fresh socket's buffer takes all that a probe sends.
  bool send(const std::string& bytes) const {
    return ::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) ==
           static_cast<ssize_t>(bytes.size());
  }

  // After a good answer, the server closes first, for the reason given at onAnswer().
  void onGrpcAnswer(bool is_closed) {
    const GrpcHealthAnswer answer = parseGrpcHealthAnswer(answer_);
    if (answer.has_settings && !std::exchange(has_acknowledged_, true)) send(grpcSettingsAck());
    if (!answer.is_complete && !is_closed) return;
    at_deadline_ = answer.is_serving ? Verdict::kGood : Verdict::kBad;
    late_ = answer.is_complete    ? printable(answer.text)
            : answer.has_settings ? "closed without an answer"
                                  : "closed without an answer; a port with TLS needs an exec probe";
    detail_.clear();
    if (is_closed || !answer.is_serving) return conclude(at_deadline_, late_);
    if (timer_.pending()) return;
    send(grpcGoAway());
    ::shutdown(socket_.get(), SHUT_WR);
    timer_ = loop_.after(kBodyWait, [this] { conclude(at_deadline_, late_); });
  }

  // The status decides. The body is read too, because closing a socket with unread data resets the
  // connection, which many servers log as an error.
  void onAnswer() {
    std::array<char, 32u << 10> buffer;
    const ssize_t got = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got > 0) answer_.append(buffer.data(), static_cast<size_t>(got));
    if (target_.probe.kind == ProbeKind::kGrpc)
      return onGrpcAnswer(got <= 0 || answer_.size() >= kMaxResponse);
    const HttpResponse response = parseHttpResponse(answer_);
    const bool ended = got <= 0 || response.complete || answer_.size() >= kMaxResponse;
    if (response.status_line.empty() && !ended) return;
    const bool good = isAcceptedStatus(response.status, target_.probe.statuses);
    at_deadline_ = good ? Verdict::kGood : Verdict::kBad;
    late_ = good ? printable(response.status_line) : refusal(response);
    detail_.clear();
    if (ended) return conclude(at_deadline_, late_);
    if (good && !timer_.pending())
      timer_ = loop_.after(kBodyWait, [this] { conclude(at_deadline_, late_); });
  }

  // What it says of itself. Its headers stay out of records: they may carry tokens. A page for
  // browsers says no more than the status.
  std::string refusal(const HttpResponse& response) const {
    if (answer_.empty()) return "closed without an answer";
    if (response.status_line.empty())
      return printable(answer_.substr(0, answer_.find_first_of("\r\n")));
    const std::string& body = response.body;
    const bool is_page = body.find_first_not_of(" \r\n\t") == body.find('<');
    return printable(response.status_line) + (is_page ? "" : ": " + printable(body));
  }

  const ProbeTarget target_;
  Timer timer_;
  Millis interval_ = kFirstLook;
  size_t next_ = 0;
  bool others_took_ = false;
  bool refused_ = false;
  bool has_asked_ = false;
  bool has_acknowledged_ = false;  // the settings of a gRPC server
  bool wanting_;  // nothing was heard of anybody so far, for want of something of ours
  Fd socket_;
  Watch watch_;
  std::string answer_;
};

// exec: exit status 0.
class ExecAttempt final : public Attempt {
 public:
  ExecAttempt(EventLoop& loop, const ProbeTarget& target, Done done)
      : Attempt(loop, target, std::move(done)) {
    start_ = loop_.after(Millis(0), [this, start = target.command] {
      command_ = start(std::nullopt, [this](const CommandResult& result) { onEnd(result); });
    });
  }

 private:
  void onEnd(const CommandResult& result) {
    if (const auto& error = result.not_started)
      return finish(error->code == Code::kFailed ? Verdict::kBad : Verdict::kUnheard,
                    error->message);
    const std::string how =
        result.exit.signal ? fmt::format("signal {}", *result.exit.signal) : result.describe();
    const std::string said = printable(result.output);
    finish(result.succeeded() ? Verdict::kGood : Verdict::kBad,
           said.empty() ? how : how + ": " + said);
  }

  Timer start_;
};

}  // namespace

std::unique_ptr<ProbeAttempt> ProbeAttempt::begin(EventLoop& loop, const ProbeTarget& target,
                                                  Done done) {
  if (target.probe.kind == ProbeKind::kExec)
    return std::make_unique<ExecAttempt>(loop, target, std::move(done));
  return std::make_unique<SocketAttempt>(loop, target, std::move(done));
}

ReadinessProbe::ReadinessProbe(EventLoop& loop, ProbeTarget target, Accept accept,
                               std::function<void()> on_ready)
    : loop_(loop),
      target_(std::move(target)),
      accept_(std::move(accept)),
      on_ready_(std::move(on_ready)),
      interval_(kFirstInterval) {
  if (target_.probe.kind == ProbeKind::kNotify) return;  // the service says so itself
  timer_ = loop_.after(target_.probe.kind == ProbeKind::kNone ? kSettle : Millis(0),
                       [this] { attempt(); });
}

void ReadinessProbe::attempt() {
  if (target_.probe.kind == ProbeKind::kNone) return onAnswer(Verdict::kGood, "");
  if (std::string why = target_.why_early ? target_.why_early() : ""; !why.empty())
    return onAnswer(Verdict::kBad, std::move(why));
  attempt_ = ProbeAttempt::begin(loop_, target_, [this](Verdict verdict, std::string answer) {
    onAnswer(verdict, std::move(answer));
  });
}

void ReadinessProbe::onAnswer(Verdict verdict, std::string answer) {
  last_answer_ = std::move(answer);
  if (verdict == Verdict::kGood) {
    const std::string objection = accept_ ? accept_() : std::string();
    if (objection.empty()) {
      const auto on_ready = on_ready_;  // it may destroy this
      return on_ready();
    }
    last_answer_ = objection;
  }
  timer_ = loop_.after(interval_, [this] { attempt(); });
  interval_ = std::min(interval_ * 2, kLongestInterval);
}

LivenessProbe::LivenessProbe(EventLoop& loop, ProbeTarget target, Millis interval, int failures,
                             OnChange on_change)
    : loop_(loop),
      target_(std::move(target)),
      interval_(interval),
      failures_(failures),
      on_change_(std::move(on_change)) {
  timer_ = loop_.after(interval_, [this] { attempt(); });
}

void LivenessProbe::attempt() {
  begun_ = loop_.now();
  attempt_ = ProbeAttempt::begin(
      loop_, target_,
      [this](Verdict verdict, const std::string& answer) { onAnswer(verdict, answer); });
}

void LivenessProbe::onAnswer(Verdict verdict, const std::string& answer) {
  const bool ok = verdict == Verdict::kGood;
  const bool was_failing = failed_ >= failures_;
  if (verdict != Verdict::kUnheard) failed_ = ok ? 0 : failed_ + 1;
  // Not before the answer: an attempt that may take longer than the interval would never end.
  const Millis left = interval_ - std::chrono::duration_cast<Millis>(loop_.now() - begun_);
  timer_ = loop_.after(std::max(Millis(0), left), [this] { attempt(); });
  const auto on_change = on_change_;  // it may destroy this
  if (ok && was_failing) return on_change(true, answer);
  if (verdict == Verdict::kBad && failed_ == failures_) on_change(false, answer);
}

}  // namespace cctl::shim
