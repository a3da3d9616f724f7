// The leader's side of ops/artifacts/leader_copy.h.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "protocol/watch.h"
#include "serve/master/master_context.h"

namespace cctl::serve {

// Thread-safe. The master's jobs must have stopped before it is destroyed.
class ReleaseCopies {
 public:
  explicit ReleaseCopies(const MasterContext& context) : context_(context) {}

  // Begins the copy unless it knows its ID, and returns at once.
  protocol::CopyProgress follow(const protocol::ReleaseCopy& request);

 private:
  class Copy;
  struct Fetched;
  // What is fetched: the pack of the command's upload, or else all files of the release.
  enum class Form { kPack, kRelease };
  void expire(const std::string& id);
  // The processes of an application ask for their release one after the other, so the one that was
  // fetched last is kept for a while.
  [[nodiscard]] Result<std::shared_ptr<const Fetched>> fetch(ops::Operation& operation,
                                                             const protocol::ReleaseCopy& request,
                                                             Form form);
  void keepFetched(std::shared_ptr<const Fetched> fetched);
  void expireFetched();

  const MasterContext& context_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Copy>> copies_;
  std::shared_ptr<const Fetched> last_fetched_;
  Millis fetched_until_{0};
};

}  // namespace cctl::serve
