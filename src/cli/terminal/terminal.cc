#include "cli/terminal/terminal.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <utility>

#include "base/text.h"
#include "cli/terminal/live.h"
#include "cli/terminal/output.h"

namespace cctl::cli {
namespace {

const char* sequenceOf(Style style) {
  switch (style) {
    case Style::kBold:
      return "\x1b[1m";
    case Style::kDim:
      return "\x1b[2m";
    case Style::kGood:
      return "\x1b[32m";
    case Style::kBad:
      return "\x1b[31m";
    case Style::kWarn:
      return "\x1b[33m";
    case Style::kPlain:
      break;
  }
  return "";
}

// 0 if `fd` is no terminal, or has no size.
winsize terminalSize(int fd) {
  winsize window{};
  return ::ioctl(fd, TIOCGWINSZ, &window) == 0 ? window : winsize{};
}

// Erases the cursor's line and those above it, `lines` in all.
std::string erasure(size_t lines) {
  return lines > 1 ? fmt::format("\r\x1b[{}A\x1b[J", lines - 1) : "\r\x1b[K";
}

}  // namespace

std::string Painter::paint(Style style, const std::string& text) const {
  if (!colour_ || style == Style::kPlain) return text;
  return fmt::format("{}{}\x1b[0m", sequenceOf(style), text);
}

size_t Painter::tableColumns() const {
  return fit_tables_ ? columns_.value_or(terminalSize(STDOUT_FILENO).ws_col) : 0;
}

std::string belowEachOther(std::string text) {
  for (size_t at = 0; (at = text.find('\n', at)) != std::string::npos; ++at)
    text.insert(at + 1, "    ");
  return text;
}

Progress::Progress(std::FILE* out, bool live, Painter painter, Verbosity verbosity)
    : out_(out),
      live_(live && verbosity != Verbosity::kQuiet),
      painter_(painter),
      verbosity_(verbosity) {
  if (live_) animator_ = std::thread([this] { animate(); });
}

Progress::~Progress() { finish(); }

void Progress::finish() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    activities_ = {};
  }
  changed_.notify_all();
  if (animator_.joinable()) animator_.join();
}

void Progress::pause(bool paused) {
  const std::lock_guard lock(mutex_);
  clearLine();
  paused_ = paused;
}

void Progress::hush() {
  finish();
  const std::lock_guard lock(mutex_);
  hushed_ = true;
}

void Progress::animate() {
  std::unique_lock lock(mutex_);
  while (!changed_.wait_for(lock, kSpinnerFrame, [this] { return stopping_; })) drawLine();
  clearLine();
}

void Progress::clearLine() {
  if (drawn_ > 0) tell(out_, erasure(std::exchange(drawn_, 0)));
}

// A line that wraps, or has left the screen, could not be erased.
void Progress::drawLine() {
  if (paused_) return;
  const winsize window = terminalSize(::fileno(out_));
  const size_t columns = window.ws_col == 0 ? 80 : window.ws_col;
  const size_t rows = window.ws_row == 0 ? 24 : window.ws_row;
  std::vector<std::string> lines =
      activities_.lines(painter_, std::max<size_t>(rows, 3) - 1, std::chrono::steady_clock::now());
  if (lines.empty()) return clearLine();
  for (std::string& line : lines) line = cutToScreen(line, 1, columns - 1);
  tell(out_, fmt::format("{}{}", erasure(drawn_), fmt::join(lines, "\n")));
  drawn_ = lines.size();
}

void Progress::onEvent(const ops::OpEvent& event) {
  if (forward_ != nullptr) return forward_->onEvent(event);
  const std::lock_guard lock(mutex_);
  if (hushed_) return;
  clearLine();
  if (event.kind == ops::OpEventKind::kPhase)
    activities_.beginPhase(event.service, printable(event.text), std::chrono::steady_clock::now());
  print(event);
}

void Progress::onTransfer(const std::string& host, uint64_t sent, uint64_t total) {
  onTransferOf("", host, sent, total);
}

void Progress::onTransferOf(const std::string& service, const std::string& host, uint64_t sent,
                            uint64_t total) {
  const std::lock_guard lock(mutex_);
  activities_.transferOf(service).update(host, sent, total, std::chrono::steady_clock::now());
}

void Progress::onProgress(const ops::ServiceProgress& progress) {
  const std::lock_guard lock(mutex_);
  activities_.setProgress(progress);
  // The plan or a question may have ended the live lines before the first service began.
  if (live_ && !hushed_ && progress.total > 0 && std::exchange(stopping_, false))
    animator_ = std::thread([this] { animate(); });
}

void Progress::print(const ops::OpEvent& event) {
  using Kind = ops::OpEventKind;
  const bool matters = event.kind == Kind::kWarning || event.kind == Kind::kFailure;
  if (verbosity_ == Verbosity::kQuiet && !matters) return;
  const std::string words = printable(advice_.in(eventWords(event)));
  std::string text;
  switch (event.kind) {
    case Kind::kPhase:
      text = painter_.paint(Style::kBold, words);
      break;
    case Kind::kStep:
      text = "  " + words;
      break;
    case Kind::kLate:
      text = "  " + painter_.paint(Style::kWarn, words);
      break;
    case Kind::kWarning:
      text = painter_.paint(Style::kWarn, "warning: " + words);
      break;
    case Kind::kFailure:
      text = painter_.paint(Style::kBad, words);
      break;
  }
  for (const std::string& detail : event.details) text += "\n    " + printable(detail);
  tell(out_, text + "\n");
}

}  // namespace cctl::cli
