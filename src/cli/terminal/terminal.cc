#include "cli/terminal/terminal.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/text.h"
#include "cli/terminal/live.h"
#include "cli/terminal/output.h"

namespace cctl::cli {
namespace {

constexpr Millis kFrame{120};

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
size_t terminalColumns(int fd) {
  winsize window{};
  return ::ioctl(fd, TIOCGWINSZ, &window) == 0 ? window.ws_col : 0;
}

}  // namespace

std::string Painter::paint(Style style, const std::string& text) const {
  if (!colour_ || style == Style::kPlain) return text;
  return fmt::format("{}{}\x1b[0m", sequenceOf(style), text);
}

size_t Painter::tableColumns() const {
  return fit_tables_ ? columns_.value_or(terminalColumns(STDOUT_FILENO)) : 0;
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
    phase_.clear();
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
  while (!changed_.wait_for(lock, kFrame, [this] { return stopping_; })) drawLine();
  clearLine();
}

void Progress::clearLine() {
  if (!drawn_) return;
  tell(out_, "\r\x1b[K");
  drawn_ = false;
}

void Progress::drawLine() {
  if (phase_.empty() || paused_) return;
  const auto now = std::chrono::steady_clock::now();
  const auto elapsed = std::chrono::duration_cast<Millis>(now - since_);
  constexpr std::string_view kFrames = "|/-\\";
  const auto turn = static_cast<size_t>(elapsed / kFrame);
  // The phase was already printed on a line of its own, so a bar can take its place.
  const std::string bar = transfer_.text(now);
  const std::string line =
      fmt::format("{} {} {}", kFrames[turn % kFrames.size()], bar.empty() ? phase_ : bar,
                  painter_.paint(Style::kDim, humanDuration(elapsed)));
  // A line that wraps could not be erased.
  const size_t columns = terminalColumns(::fileno(out_));
  tell(out_, "\r\x1b[K" + cutToScreen(line, 1, (columns == 0 ? 80 : columns) - 1));
  drawn_ = true;
}

void Progress::onEvent(const ops::OpEvent& event) {
  if (forward_ != nullptr) return forward_->onEvent(event);
  const std::lock_guard lock(mutex_);
  if (hushed_) return;
  clearLine();
  if (event.kind == ops::OpEventKind::kPhase) {
    phase_ = printable(event.text);
    since_ = std::chrono::steady_clock::now();
    transfer_ = {};
  }
  print(event);
}

void Progress::onTransfer(const std::string& host, uint64_t sent, uint64_t total) {
  const std::lock_guard lock(mutex_);
  transfer_.update(host, sent, total, std::chrono::steady_clock::now());
}

void Progress::print(const ops::OpEvent& event) {
  using Kind = ops::OpEventKind;
  const bool matters = event.kind == Kind::kWarning || event.kind == Kind::kFailure;
  if (verbosity_ == Verbosity::kQuiet && !matters) return;
  const std::string words = printable(advice_.in(about(event.subject, event.text)));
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
