// The output of one generation, read from two pipes, stamped line by line into its instance's log.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "model/core/output_mask.h"
#include "shim/handover/fd_store.h"
#include "shim/logs/log_file.h"
#include "shim/logs/log_mover.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

// Made once and used by every run of a generation. The service gets the write side open for reading
// too: it then holds its own pipe, so that a shim that dies causes no EPIPE and loses nothing that
// fits the pipe.
struct LogPipe {
  Fd read;  // O_NONBLOCK
  Fd write;
  Fd begun;  // what was read of a line whose end has not come: a LogMover::Source has it
  uint64_t inode = 0;

  [[nodiscard]] static Result<LogPipe> make();
  // From descriptors that were kept. kNotFound when they are no pipe. Without `begun` no line is.
  [[nodiscard]] static Result<LogPipe> of(Fd read, Fd write, Fd begun = Fd());
};

struct LogPipes {
  LogPipe out;
  LogPipe err;

  // For another supervisor, and as it finds them. If they cannot be kept, it finds them by the
  // process, as long as that lives.
  void keep(FdStore& fds, const std::string& name) const;
  [[nodiscard]] static Result<LogPipes> recover(FdStore& fds, const std::string& name);
  // Those of a process by their inodes, 0 when its start was not written down, whoever has them: it
  // may have put one in place of the other, or a program of its own between itself and the log.
  // What nobody has is made anew.
  [[nodiscard]] static Result<LogPipes> find(int pid, uint64_t out_inode, uint64_t err_inode);
};

// Several generations of an instance may write into one log, which does not tell whose a line is.
// While they do, each keeps its last ones in a file of its own, for the next supervisor.
class LogCapture {
 public:
  static constexpr size_t kLastLines = 50;

  // All must outlive it. `name`: "service/index/generation", by which an unfinished move is known.
  // `own_lines`: the path of its own file.
  LogCapture(EventLoop& loop, LogMover& mover, LogFile& file, std::string name, LogPipes pipes,
             std::string own_lines);
  ~LogCapture() { file_.leave(writer_); }
  LogCapture(const LogCapture&) = delete;
  LogCapture& operator=(const LogCapture&) = delete;

  const LogPipe& out() const { return streams_[0].pipe; }
  const LogPipe& err() const { return streams_[1].pipe; }

  // No line is cut or split inside one of these, or one that they have had, so that readers can
  // mask it. They must outlive this.
  void keepWhole(const std::vector<std::string>& secrets) {
    secrets_ = &secrets;
    known_secrets_ = secrets;
  }

  // A process begins: the last lines are its own from here on. `since`: of a process that was
  // adopted, whose lines are in the log already.
  void beginRun();
  void resumeRun(WallTime since);
  // Reads what is in the pipes now, an unfinished last line included.
  void drain();
  // Writes the beginnings of lines as they are: nobody will keep them.
  void endLines();
  // The last lines of this run, oldest first, each cut at 500 bytes.
  std::vector<std::string> lastLines() const { return {last_lines_.begin(), last_lines_.end()}; }
  // While it is set, standard output goes only to the log, and not into the last lines.
  void setSkipsOutput(bool skips);
  // Writes the lines that a supervisor before this one was moving when it died.
  void finishMove(const LogMover::Move& move);

 private:
  struct Stream {
    char name = 'O';
    LogPipe pipe;
    LogMover::Source source = {};  // of the pipe
    Watch watch = {};              // destroyed before the pipe
  };

  void onReadable(Stream& stream);
  bool moveSome(Stream& stream, bool to_the_end);
  LogMover::Batch& stamp(char stream, std::string_view bytes, bool to_the_end);
  void moveBatch(Stream& stream, const LogMover::Batch& batch);
  void keepLast(std::string_view stamped);
  std::string_view startOf(std::string_view line, size_t most);
  void keepOwnLines();
  std::optional<WallTime> recallOwnLines(WallTime since);

  EventLoop& loop_;
  LogMover& mover_;
  LogFile& file_;
  const std::string name_;
  Stream streams_[2];
  std::deque<std::string> last_lines_;
  const std::string own_lines_;
  bool were_shared_ = false;  // the log, when own_lines_ was written
  bool skips_output_ = false;
  uint64_t writer_ = 0;
  const std::vector<std::string>* secrets_ = nullptr;
  std::vector<std::string> known_secrets_;
  std::optional<OutputMask> mask_;  // of those; made for the first long line
  // Outlived by callbacks that are posted to the loop.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace cctl::shim
