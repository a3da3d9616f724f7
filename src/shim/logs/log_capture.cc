#include "shim/logs/log_capture.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/clock.h"
#include "base/file.h"
#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

constexpr size_t kMaxLine = 16u << 10;  // longer ones are cut into several
constexpr size_t kMaxLastLine = 500;
constexpr int kPipeSize = 1 << 20;  // room for a while without a shim
constexpr int kMovesPerTurn = 16;
constexpr int kMovesAtEnd = 64;  // a grandchild may go on writing while the rest is read

constexpr size_t kPrefix = 24 + 3;  // the stamp, " O "

constexpr std::string_view kShared = "shared", kAlone = "alone";  // the log, see keepOwnLines()

Result<uint64_t> pipeInode(int fd) {
  struct stat info {};
  if (::fstat(fd, &info) == 0 && S_ISFIFO(info.st_mode)) return info.st_ino;
  return fail(Code::kNotFound, "not a pipe");
}

Result<Fd> openForWriting(int read_end) {
  return openFile(fmt::format("/proc/self/fd/{}", read_end), O_RDWR);
}

bool isEmpty(int pipe) {
  int waiting = 0;
  return ::ioctl(pipe, FIONREAD, &waiting) == 0 && waiting == 0;
}

}  // namespace

Result<LogPipe> LogPipe::of(Fd read, Fd write, Fd begun) {
  LogPipe pipe{std::move(read), std::move(write), std::move(begun), 0};
  CCTL_TRY(pipe.inode, pipeInode(pipe.read.get()));
  CCTL_TRY(const uint64_t other, pipeInode(pipe.write.get()));
  if (other != pipe.inode) return fail(Code::kNotFound, "not two ends of one pipe");
  if (!pipe.begun) {
    CCTL_TRY(pipe.begun, LogMover::makeStage());
  }
  return pipe;
}

void LogPipes::keep(FdStore& fds, const std::string& name) const {
  [[maybe_unused]] const auto parked =
      fds.park(name, {out.read.get(), out.write.get(), err.read.get(), err.write.get(),
                      out.begun.get(), err.begun.get()});
}

Result<LogPipes> LogPipes::recover(FdStore& fds, const std::string& name) {
  std::vector<Fd> kept = fds.take(name);
  if (kept.size() < 4) return fail(Code::kNotFound, "not two pipes");
  const bool all = kept.size() >= 6;  // older shims kept no beginnings
  kept.resize(6);
  LogPipes pipes;
  CCTL_TRY(pipes.out, LogPipe::of(std::move(kept[0]), std::move(kept[1]), std::move(kept[4])));
  CCTL_TRY(pipes.err, LogPipe::of(std::move(kept[2]), std::move(kept[3]), std::move(kept[5])));
  if (!all) pipes.keep(fds, name);
  return pipes;
}

Result<LogPipe> LogPipe::make() {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return failErrno(errno, "pipe");
  Fd read(ends[0]);
  const Fd plain_write(ends[1]);
  CCTL_TRY(Fd write, openForWriting(read.get()));
  ::fcntl(read.get(), F_SETFL, O_NONBLOCK);
  // Best effort: a plain user may be at its limit of pipe pages, and 64 KiB serve too.
  if (::fcntl(read.get(), F_SETPIPE_SZ, kPipeSize) < 0)
    ::fcntl(read.get(), F_SETPIPE_SZ, kPipeSize / 4);
  return of(std::move(read), std::move(write));
}

static Result<LogPipe> openPipe(const std::string& path) {
  CCTL_TRY(Fd read, openFile(path, O_RDONLY | O_NONBLOCK));
  CCTL_TRY(Fd write, openForWriting(read.get()));
  return LogPipe::of(std::move(read), std::move(write));
}

// The pipe with this inode, if the process has it; one without descriptors if not.
static LogPipe pipeOf(int pid, uint64_t inode) {
  const auto descriptors = descriptorsOf(pid);
  if (!descriptors) return {};
  const std::string wanted = fmt::format("pipe:[{}]", inode);
  for (const auto& [fd, link] : *descriptors) {
    if (link != wanted) continue;
    auto pipe = openPipe(fmt::format("/proc/{}/fd/{}", pid, fd));
    if (pipe && pipe->inode == inode) return std::move(*pipe);
  }
  return {};
}

Result<LogPipes> LogPipes::find(int pid, uint64_t out_inode, uint64_t err_inode) {
  const auto inodeOf = [pid](int fd) {
    const auto pipe = openPipe(fmt::format("/proc/{}/fd/{}", pid, fd));
    return pipe ? pipe->inode : 0;
  };
  const uint64_t out = out_inode != 0 ? out_inode : inodeOf(1);
  const uint64_t err = err_inode != 0 ? err_inode : inodeOf(2);
  LogPipes pipes;
  std::vector<int> holders = allPids();
  holders.insert(holders.begin(), pid);
  for (const int holder : holders) {
    if (!pipes.out.read) pipes.out = pipeOf(holder, out);
    if (!pipes.err.read && err != out) pipes.err = pipeOf(holder, err);
    if (pipes.out.read && pipes.err.read) return pipes;
  }
  for (LogPipe* pipe : {&pipes.out, &pipes.err}) {
    if (pipe->read) continue;
    CCTL_TRY(*pipe, LogPipe::make());
  }
  return pipes;
}

LogCapture::LogCapture(EventLoop& loop, LogMover& mover, LogFile& file, std::string name,
                       LogPipes pipes, std::string own_lines)
    : loop_(loop),
      mover_(mover),
      file_(file),
      name_(std::move(name)),
      own_lines_(std::move(own_lines)),
      writer_(file_.join([this] { keepOwnLines(); })) {
  streams_[0].pipe = std::move(pipes.out);
  streams_[1].name = 'E';
  streams_[1].pipe = std::move(pipes.err);
  // Edge-triggered: what is there is read until there is nothing.
  for (Stream& stream : streams_) {
    stream.source = LogMover::sourceOf(stream.pipe.read.get(), stream.pipe.begun.get());
    stream.watch = loop_.watch(stream.pipe.read.get(), EPOLLIN | EPOLLET,
                               [this, &stream](uint32_t) { onReadable(stream); });
  }
}

// The chatty do not starve the others: the rest is moved in the next turn.
void LogCapture::onReadable(Stream& stream) {
  for (int i = 0; i < kMovesPerTurn; ++i)
    if (!moveSome(stream, false)) return;
  loop_.soon([this, &stream, alive = std::weak_ptr<bool>(alive_)] {
    if (!alive.expired()) onReadable(stream);
  });
}

// False when there was nothing new.
bool LogCapture::moveSome(Stream& stream, bool to_the_end) {
  const std::string_view bytes = mover_.peek(stream.source);
  const LogMover::Batch& batch = stamp(stream.name, bytes, to_the_end);
  if (batch.ends.empty()) return mover_.keepBegun(stream.source, bytes.size());
  moveBatch(stream, batch);
  return true;
}

std::string_view LogCapture::startOf(std::string_view line, size_t most) {
  if (line.size() <= most || secrets_ == nullptr) return line.substr(0, most);
  for (const std::string& secret : *secrets_)
    if (std::ranges::count(known_secrets_, secret) == 0) {
      known_secrets_.push_back(secret);
      mask_.reset();
    }
  if (known_secrets_.empty()) return line.substr(0, most);
  if (!mask_) mask_.emplace(known_secrets_, kMaxLine);
  return line.substr(0, mask_->safeCutOf(line.substr(0, most)));
}

// One time for all that came together.
LogMover::Batch& LogCapture::stamp(char stream, std::string_view bytes, bool to_the_end) {
  LogMover::Batch& batch = mover_.batch();
  batch.text.clear();
  batch.ends.clear();
  if (bytes.empty()) return batch;
  const std::string prefix = fmt::format("{} {} ", formatTimeFixed(loop_.clock().wall()), stream);
  const auto add = [&](std::string_view line, size_t raw_end) {
    batch.text += prefix;
    batch.text += line;
    batch.text += '\n';
    batch.ends.push_back({batch.text.size(), raw_end});
  };
  size_t at = 0;
  while (at < bytes.size()) {
    const size_t newline = bytes.find('\n', at);
    const size_t end = std::min(newline, bytes.size());
    if (end - at > kMaxLine) {
      const std::string_view part = startOf(bytes.substr(at, end - at), kMaxLine);
      at += part.size();
      add(part, at);
      continue;
    }
    if (newline == std::string_view::npos && !to_the_end) break;
    add(bytes.substr(at, end - at), std::min(end + 1, bytes.size()));
    at = end + 1;
  }
  return batch;
}

// As much as the current log file takes; what is left is looked at again.
void LogCapture::moveBatch(Stream& stream, const LogMover::Batch& batch) {
  const auto room = file_.roomFor(batch.text);
  const auto last = room ? std::upper_bound(batch.ends.begin(), batch.ends.end(), room->bytes,
                                            [](size_t bytes, const LogMover::LineEnd& end) {
                                              return bytes < end.stamped;
                                            })
                         : batch.ends.end();
  const LogMover::LineEnd end = *std::prev(last);
  const auto count = static_cast<size_t>(last - batch.ends.begin());
  // Without a file to write to they are taken all the same: the service must not be blocked.
  mover_.take(stream.source,
              {name_, stream.name, room ? room->inode : 0, room ? room->size : 0, end.raw});
  const std::string_view lines = std::string_view(batch.text).substr(0, end.stamped);
  file_.append(lines, count);
  mover_.finish(stream.source);
  if (!skips_output_ || &stream != &streams_[0]) keepLast(lines);
}

void LogCapture::setSkipsOutput(bool skips) {
  if (skips != skips_output_) drain();
  skips_output_ = skips;
}

void LogCapture::keepLast(std::string_view stamped) {
  std::deque<std::string> newest;
  while (!stamped.empty() && newest.size() < kLastLines) {
    stamped.remove_suffix(1);                      // the newline
    const size_t begin = stamped.rfind('\n') + 1;  // npos + 1 is 0
    newest.emplace_front(startOf(stamped.substr(begin + kPrefix), kMaxLastLine));
    stamped = stamped.substr(0, begin);
  }
  for (std::string& line : newest) last_lines_.push_back(std::move(line));
  while (last_lines_.size() > kLastLines) last_lines_.pop_front();
  if (were_shared_ || file_.isShared()) keepOwnLines();
}

void LogCapture::beginRun() {
  skips_output_ = false;
  last_lines_.clear();
  if (were_shared_ || file_.isShared()) keepOwnLines();
}

// "TIME shared" or "TIME alone", then the lines.
void LogCapture::keepOwnLines() {
  were_shared_ = file_.isShared();
  std::string text =
      fmt::format("{} {}", formatTimeFixed(loop_.clock().wall()), were_shared_ ? kShared : kAlone);
  for (const std::string& line : last_lines_) text += "\n" + line;
  [[maybe_unused]] const auto kept = replaceFile(own_lines_, text, 0600, Sync::kNo);
}

// From when on the lines of the log are this run's; nothing where another may have written them.
std::optional<WallTime> LogCapture::recallOwnLines(WallTime since) {
  const std::string text = readFile(own_lines_).value_or("");
  const std::string time = text.substr(0, text.find(' '));
  const auto until = parseTime(time);
  if (!until || time < formatTimeFixed(since)) return since;  // of an earlier run
  were_shared_ = text.substr(0, text.find('\n')).ends_with(kShared);
  for (size_t at = text.find('\n'); at != std::string::npos;) {
    const size_t end = text.find('\n', at + 1);
    last_lines_.push_back(text.substr(at + 1, end - at - 1));
    at = end;
  }
  if (were_shared_) return std::nullopt;
  return *until + Millis(1);
}

void LogCapture::resumeRun(WallTime since) {
  last_lines_.clear();
  const auto alone_since = recallOwnLines(since);
  if (!alone_since) return;
  LogFile::Position position = file_.tail(static_cast<int>(kLastLines));
  std::string text;
  for (std::string part = file_.read(position, 1u << 20); !part.empty();
       part = file_.read(position, 1u << 20))
    text += part;
  const std::string from = formatTimeFixed(*alone_since);
  std::string_view lines = text;
  // Those of earlier runs stand in front.
  while (lines.size() > kPrefix && lines.substr(0, from.size()) < from)
    lines.remove_prefix(std::min(lines.find('\n'), lines.size() - 1) + 1);
  if (lines.size() > kPrefix && lines.back() == '\n') keepLast(lines);
}

void LogCapture::drain() {
  for (Stream& stream : streams_) {
    if (stream.source.begun_length == 0 && isEmpty(stream.source.pipe)) continue;
    for (int i = 0; i < kMovesAtEnd && moveSome(stream, false); ++i) {
    }
    moveSome(stream, true);  // only now: what is seen at a time may end within a line
  }
}

void LogCapture::endLines() {
  for (Stream& stream : streams_) {
    stream.source.pipe = -1;  // what is in there stays there
    moveSome(stream, true);
    stream.source.pipe = stream.pipe.read.get();
  }
}

void LogCapture::finishMove(const LogMover::Move& move) {
  Stream& stream = streams_[move.stream == 'E' ? 1 : 0];
  file_.cutTo(move.log_inode, move.log_size);
  const std::string bytes = mover_.recover(stream.pipe.read.get());
  const LogMover::Batch& batch = stamp(move.stream, bytes, true);
  if (!batch.ends.empty()) file_.append(batch.text, batch.ends.size());
  mover_.finish(stream.source);
}

}  // namespace cctl::shim
