#include "cli/terminal/console.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>

#include "cli/terminal/live.h"

namespace cctl::cli {
namespace {

using InputPart = ops::RunInput::Part;

constexpr size_t kLargestInputPart = 1U << 20;
constexpr int kResizeWithinMs = 100;

// Empty if nothing came within the time. It takes all that is there, to save round trips.
Result<InputPart> readInput(int timeout_ms, const CancelToken& cancel) {
  InputPart part;
  std::array<char, 64U << 10> block{};
  for (; part.bytes.size() < kLargestInputPart; timeout_ms = 0) {
    std::array<pollfd, 2> waiting{{{STDIN_FILENO, POLLIN, 0}, {cancel.fd(), POLLIN, 0}}};
    const int ready = ::poll(waiting.data(), waiting.size(), timeout_ms);
    if (cancel.cancelled()) return fail(Code::kCancelled, "interrupted");
    if (ready <= 0) break;
    const ssize_t got = ::read(STDIN_FILENO, block.data(), block.size());
    if (got < 0 && (errno == EINTR || errno == EAGAIN)) break;
    if (got < 0) return failErrno(errno, "cannot read standard input");
    part.bytes.append(block.data(), static_cast<size_t>(got));
    part.is_end = got == 0;
    if (part.is_end) break;
  }
  return part;
}

class PipedInput final : public ops::RunInput {
 public:
  std::optional<protocol::RunTerminal> terminal() const override { return std::nullopt; }
  Result<Part> next(const CancelToken& cancel) override { return readInput(-1, cancel); }
};

protocol::TerminalSize sizeOfTerminal() {
  winsize window{};
  if (::ioctl(STDIN_FILENO, TIOCGWINSZ, &window) != 0 || window.ws_row == 0) return {24, 80};
  return {window.ws_row, window.ws_col};
}

class TerminalInput final : public ops::RunInput {
 public:
  explicit TerminalInput(std::function<void()> on_start) : on_start_(std::move(on_start)) {}

  std::optional<protocol::RunTerminal> terminal() const override {
    const char* type = std::getenv("TERM");
    return protocol::RunTerminal{size_, type != nullptr ? type : "dumb"};
  }
  void onStart() override {
    on_start_();
    raw_.emplace(STDIN_FILENO, SilentInput::Mode::kRaw);
  }
  void onEnd() override { raw_.reset(); }
  Result<Part> next(const CancelToken& cancel) override {
    for (;;) {
      CCTL_TRY(Part part, readInput(kResizeWithinMs, cancel));
      if (part.is_end) return fail(Code::kCancelled, "the terminal was closed");
      if (const auto now = sizeOfTerminal(); std::exchange(size_, now) != now) part.size = now;
      if (part.size || !part.bytes.empty()) return part;
    }
  }

 private:
  const std::function<void()> on_start_;
  protocol::TerminalSize size_ = sizeOfTerminal();
  std::optional<SilentInput> raw_;
};

}  // namespace

std::unique_ptr<ops::RunInput> pipedInput() { return std::make_unique<PipedInput>(); }

Result<std::unique_ptr<ops::RunInput>> terminalInput(std::function<void()> on_start) {
  if (::isatty(STDIN_FILENO) == 0)
    return fail(Code::kUsage, "--tty needs a terminal; use --stdin for a pipe or a file");
  return std::make_unique<TerminalInput>(std::move(on_start));
}

bool isInputWaiting() {
  struct stat info{};
  if (::fstat(STDIN_FILENO, &info) != 0 || S_ISCHR(info.st_mode)) return false;
  if (S_ISREG(info.st_mode)) return info.st_size > ::lseek(STDIN_FILENO, 0, SEEK_CUR);
  int bytes = 0;
  return ::ioctl(STDIN_FILENO, FIONREAD, &bytes) == 0 && bytes > 0;
}

}  // namespace cctl::cli
