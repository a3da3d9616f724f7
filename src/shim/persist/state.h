// What must outlive the shim: which instances there are, what should run, and as which process.
// ROOT/shim/state/state.json, a sealed file (PROTOCOL.md, "Files").
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/file.h"
#include "base/json.h"
#include "protocol/messages.h"
#include "shim/os/disk_sync.h"
#include "shim/os/event_loop.h"
#include "shim/persist/records.h"
#include "shim/persist/state_memory.h"

namespace cctl::shim {

std::string encodeState(const StateData& state);
[[nodiscard]] Result<StateData> decodeState(const Json& json);

// kRefused if the state file at `path` has a newer format. A shim must not run then: it would start
// instances that an operator had stopped. A missing or damaged file is left to State::load().
[[nodiscard]] Result<void> checkStateFormat(const std::string& path);

// Holds the data and writes it. Not thread-safe.
class State {
 public:
  // `loop` must outlive it. `memory`: what the last supervisor left, newer than the file.
  State(std::string path, EventLoop& loop, StateMemory memory = StateMemory())
      : path_(std::move(path)), loop_(loop), memory_(std::move(memory)), disk_(loop) {}

  // Nothing there: an empty state. Corrupt: the error; nothing is guessed.
  [[nodiscard]] Result<void> load();

  StateData& data() { return data_; }
  InstanceRecord* find(const protocol::InstanceRef& ref);
  InstanceRecord& findOrMake(const protocol::InstanceRef& ref);
  void erase(const protocol::InstanceRef& ref);

  // From the end of this turn of the loop on it survives a SIGKILL, in memory that the anchor
  // holds; it is written to the disk, and synced before it takes the old one's place, from a fifth
  // of a second later on, or with the turn where there is no such memory. Nobody waits for that.
  void touch();
  // Nothing waits to be written to the disk.
  bool isSettled() const { return !dirty_ && !writing_; }
  // The same for what need not outlive a boot: nothing is written to the disk for its sake.
  void touchMemory();
  // Called at each touch() and touchMemory(), possibly before the change is complete.
  void onTouch(std::function<void()> callback) { on_touch_ = std::move(callback); }
  // Now, and not only from the end of the turn on: for what is about to be acted upon.
  void remember();
  // To the file and the memory, at once and synced: the file may be all that is left.
  [[nodiscard]] Result<void> writeNow();
  // `done` runs once all that was changed before is on disk: one sync serves all who wait.
  using Done = std::function<void(Result<void>)>;
  void whenDurable(Done done);
  // Why the disk did not take the newest; empty: it did.
  const std::string& problem() const { return problem_; }

 private:
  std::string directory() const { return path_.substr(0, path_.rfind('/')); }
  void schedule();
  void flush();
  std::string sealed();
  // A file beside it is written, synced, and takes its place.
  void beginWrite();
  [[nodiscard]] Result<Fd> writeBeside();
  void onSynced(uint64_t number, bool well);
  void endWrite(const Result<void>& written);

  std::string path_;
  EventLoop& loop_;
  StateMemory memory_;
  // As it was last turned into text: most instances do not change from one time to the next.
  struct Encoded {
    InstanceRecord record;
    std::string text;
  };
  std::map<protocol::InstanceRef, Encoded> encoded_;
  Timer write_timer_;
  Timer trim_timer_;
  StateData data_;
  std::function<void()> on_touch_;
  bool scheduled_ = false;
  bool dirty_ = false;
  bool memory_dirty_ = false;
  std::vector<Done> waiting_;
  DiskSync disk_;
  bool writing_ = false;
  std::string problem_;
  uint64_t write_number_ = 0;  // one that was overtaken by writeNow() must not replace its file
  std::vector<Done> served_;   // by the write under way
};

}  // namespace cctl::shim
