#include "shim/runs/run_input.h"

#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <deque>
#include <string>
#include <utility>

#include "base/file.h"

namespace cctl::shim {
namespace {

Result<InputEnds> handOver(InputEnds ends, const std::optional<User>& user) {
  ::fcntl(ends.shim.get(), F_SETFL, O_NONBLOCK);
  if (user && ::fchown(ends.command.get(), user->uid, static_cast<gid_t>(-1)) != 0)
    return failErrno(errno, "cannot give the command its input");
  return ends;
}

// Queues what the command has not read yet. The credits bound that queue.
class InputWrite final : public Request {
 public:
  InputWrite(EventLoop& loop, const Fd& input, InputCallbacks callbacks, Responder responder)
      : loop_(loop),
        input_(::fcntl(input.get(), F_DUPFD_CLOEXEC, 0)),
        callbacks_(std::move(callbacks)),
        responder_(std::move(responder)) {
    if (input_)
      grantCredits();
    else
      responder_.error({Code::kError, "the shim has too many open files"});
  }

  void onData(std::string_view bytes) override {
    if (has_ended_ || bytes.size() > credit_)
      return responder_.error({Code::kCorrupt, "more input than the shim has allowed"});
    credit_ -= bytes.size();
    queued_ += bytes.size();
    if (!bytes.empty()) queue_.emplace_back(bytes);
    if (!watch_) writeQueue(0);
  }

  // This request has its own descriptor, so the command sees the end only after the queue.
  void onEnd() override {
    has_ended_ = true;
    callbacks_.on_end();
    if (!watch_) writeQueue(0);
  }

 private:
  void grantCredits() {
    constexpr size_t kWindow = 4 * protocol::kRunInputCredit;
    for (; !has_ended_ && queued_ + credit_ + protocol::kRunInputCredit <= kWindow;
         credit_ += protocol::kRunInputCredit)
      responder_.item(protocol::encodeReply(protocol::Empty{}));
  }

  void writeQueue(uint32_t events) {
    bool is_closed = (events & (EPOLLHUP | EPOLLERR)) != 0;
    while (!queue_.empty()) {
      const std::string_view rest = std::string_view(queue_.front()).substr(written_);
      const ssize_t put = ::write(input_.get(), rest.data(), rest.size());
      if (put < 0 && errno != EAGAIN) is_closed = true;
      if (put <= 0) break;
      written_ += static_cast<size_t>(put);
      if (written_ < queue_.front().size()) break;
      queued_ -= std::exchange(written_, 0);
      queue_.pop_front();
    }
    callbacks_.on_write();
    if (queue_.empty() || is_closed)
      watch_.reset();
    else if (!watch_)
      watch_ = loop_.watch(input_.get(), EPOLLOUT, [this](uint32_t ready) { writeQueue(ready); });
    if (queue_.empty() && has_ended_)
      return responder_.reply(protocol::encodeReply(protocol::Empty{}));
    if (is_closed) return responder_.error({Code::kNotFound, "the command has closed its input"});
    grantCredits();
  }

  EventLoop& loop_;
  const Fd input_;
  const InputCallbacks callbacks_;
  const Responder responder_;
  std::deque<std::string> queue_;
  size_t written_ = 0;  // of the first string in the queue
  size_t queued_ = 0;   // bytes
  size_t credit_ = 0;   // bytes that the client may still send
  bool has_ended_ = false;
  Watch watch_;
};

}  // namespace

Result<InputEnds> openInputPipe(const std::optional<User>& user) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return failErrno(errno, "pipe");
  ::fcntl(ends[1], F_SETPIPE_SZ, 1 << 20);  // fewer wake-ups; the default size works too
  return handOver({Fd(ends[1]), Fd(ends[0])}, user);
}

Result<InputEnds> openTerminal(const protocol::TerminalSize& size,
                               const std::optional<User>& user) {
  CCTL_TRY(Fd master, openFile("/dev/ptmx", O_RDWR | O_NOCTTY));
  int is_locked = 0;
  if (::ioctl(master.get(), TIOCSPTLCK, &is_locked) != 0) return failErrno(errno, "/dev/ptmx");
  Fd slave(::ioctl(master.get(), TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC));
  if (!slave) return failErrno(errno, "cannot open a terminal");
  resizeTerminal(master, size);
  return handOver({std::move(master), std::move(slave)}, user);
}

void resizeTerminal(const Fd& terminal, const protocol::TerminalSize& size) {
  const winsize window{static_cast<unsigned short>(size.rows),
                       static_cast<unsigned short>(size.columns), 0, 0};
  ::ioctl(terminal.get(), TIOCSWINSZ, &window);
}

std::shared_ptr<Request> beginInputWrite(EventLoop& loop, const Fd& input, InputCallbacks callbacks,
                                         const Responder& responder) {
  return std::make_shared<InputWrite>(loop, input, std::move(callbacks), responder);
}

}  // namespace cctl::shim
