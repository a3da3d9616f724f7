#include "shim/discovery/endpoint_log.h"

#include <fcntl.h>
#include <unistd.h>

#include <utility>

#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::shim {

std::string EndpointLog::load() {
  constexpr size_t kLargestHalf = 256U << 20U;
  std::string text;
  for (size_t half = 0; half < has_lines_.size(); ++half) {
    const std::string lines = readFile(paths::endpointLog(root_, half), kLargestHalf).value_or("");
    has_lines_.at(half) = !lines.empty();
    text += lines;
  }
  return text;
}

void EndpointLog::add(const std::string& service) {
  next_.services.insert(service);
  flushSoon();
}

void EndpointLog::whenDurable(Done done) {
  if (next_.services.empty() && syncing_.services.empty()) return done({});
  (next_.services.empty() ? syncing_ : next_).waiting.push_back(std::move(done));
  flushSoon();
}

// The pause lets subscribers on this CPU run first.
void EndpointLog::flushSoon() {
  if (!timer_.pending() && syncing_.services.empty() && !next_.services.empty())
    timer_ = loop_.after(Millis(1), [this] { flush(); });
}

void EndpointLog::flush() {
  syncing_ = std::exchange(next_, {});
  Result<Fd> file = append();
  if (!file) return finish(fail(file.error().context("cannot store the endpoints")));
  disk_.begin(std::move(*file), [this](bool is_synced) {
    finish(is_synced ? Result<void>()
                     : fail(Code::kError, "cannot sync the endpoints to the disk"));
  });
}

Result<Fd> EndpointLog::append() {
  const std::string path = paths::endpointLog(root_, half_);
  const bool is_new = !exists(path);
  if (is_new) CCTL_CHECK(makeDirs(paths::shimStateDir(root_), 0700));
  CCTL_TRY(Fd file, openFile(path, O_WRONLY | O_APPEND | O_CREAT, 0600));
  if (is_new) {
    CCTL_TRY(Fd dir, openFile(paths::shimStateDir(root_), O_RDONLY | O_DIRECTORY));
    disk_.begin(std::move(dir));
  }
  has_lines_.at(half_) = true;
  // The line break ends a torn line.
  for (const std::string& service : syncing_.services)
    CCTL_CHECK(writeAll(file.get(), "\n" + line_of_(service)));
  return file;
}

void EndpointLog::finish(const Result<void>& outcome) {
  Batch ended = std::exchange(syncing_, {});
  flushSoon();
  if (!outcome) next_.services.merge(ended.services);
  for (const Done& done : ended.waiting) done(outcome);
}

void EndpointLog::beginSnapshot() {
  if (!has_lines_.at(1 - half_)) half_ = 1 - half_;
}

void EndpointLog::endSnapshot() {
  // Lines that stay are harmless, because the highest revision wins.
  if (std::exchange(has_lines_.at(1 - half_), false))
    std::ignore = ::truncate(paths::endpointLog(root_, 1 - half_).c_str(), 0);
}

}  // namespace cctl::shim
