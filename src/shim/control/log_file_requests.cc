#include "shim/control/log_file_requests.h"

#include <algorithm>
#include <list>
#include <set>

#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "shim/host.h"
#include "shim/logs/log_file_reader.h"

namespace cctl::shim {
namespace {

constexpr Millis kLogFilePoll{250};
// A program may write to a rotated file until it reopens its log.
constexpr Millis kRotatedFileKept{5'000};

// Reads the files one after the other, a step in each turn of the loop. A file is known by its
// inode, so a rename repeats nothing, and a name or link that leads to a new file loses nothing.
class LogFilesStream final : public Request {
 public:
  LogFilesStream(EventLoop& loop, const std::string& dir, protocol::LogFilesRequest request,
                 Responder responder)
      : loop_(loop), dir_(dir), request_(std::move(request)), responder_(std::move(responder)) {
    timer_ = loop_.after(Millis(0), [this] { scan(); });
  }

  void onDrained() override {
    if (!timer_.pending()) timer_ = loop_.after(Millis(0), [this] { read(); });
  }

 private:
  struct Tracked {
    Tracked(FoundLogFile found, const protocol::LogFilesRequest& request,
            std::optional<uint64_t> from, SteadyTime now)
        : reader(std::move(found), request, from), last_use(now) {}

    LogFileReader reader;
    SteadyTime last_use;  // when it last matched, or had a new line
    bool is_reported = false;
  };

  void scan() {
    FoundLogFiles found = dir_.find(request_.pattern);
    if (request_.follow && found.files.empty() && is_first_scan_ && request_.from.empty())
      found.skipped.emplace_back("", "no file matches yet");
    for (const auto& [name, problem] : found.skipped)
      if (warned_.size() < kMostWarnings && warned_.insert(name + problem).second)
        send({.file = name, .problem = problem}, "");
    for (FoundLogFile& file : found.files) track(std::move(file));
    is_first_scan_ = false;
    scanned_ = loop_.now();
    next_ = files_.begin();
    read();
  }

  void track(FoundLogFile found) {
    const uint64_t inode = found.info.st_ino;
    for (Tracked& known : files_) {
      if (known.reader.inode() != inode) continue;
      known.reader.rename(std::move(found.name));
      known.last_use = loop_.now();
      return;
    }
    std::optional<uint64_t> from;
    if (!is_first_scan_ || !request_.from.empty()) from = 0;
    for (const Tracked& known : files_)
      if (const auto offset = known.reader.offsetInCopy(found)) from = offset;
    for (const protocol::LogFilePart& part : request_.from)
      if (is_first_scan_ && part.inode == inode) from = part.offset;
    if (files_.size() >= 2 * LogDirectory::kMostFiles)
      files_.erase(std::ranges::min_element(files_, {}, &Tracked::last_use));
    files_.emplace_back(std::move(found), request_, from, loop_.now());
  }

  void read() {
    if (responder_.congested()) return;
    if (next_ == files_.end()) return endRound();
    Tracked& file = *next_;
    std::string lines = file.reader.step();
    if (!lines.empty()) file.last_use = loop_.now();
    const bool is_over = file.reader.isAtEnd() && scanned_ - file.last_use > kRotatedFileKept;
    if (is_over) lines += file.reader.finish();
    if (file.reader.hasReadExistingLines()) {
      if (!std::exchange(file.is_reported, true) || !lines.empty())
        send(file.reader.takePart(), lines);
      // A file that grows without a pause must not starve the others.
      const bool is_turn_over = !request_.follow || file.reader.isAtEnd() || ++steps_ > kMostSteps;
      is_behind_ |= is_turn_over && !file.reader.isAtEnd();
      if (is_turn_over) {
        steps_ = 0;
        next_ = is_over ? files_.erase(next_) : std::next(next_);
      }
    }
    timer_ = loop_.after(Millis(0), [this] { read(); });
  }

  void endRound() {
    if (!request_.follow) return responder_.reply(protocol::encodeReply(protocol::Empty{}));
    timer_ = loop_.after(std::exchange(is_behind_, false) ? Millis(0) : kLogFilePoll,
                         [this] { scan(); });
  }

  void send(const protocol::LogFilePart& part, std::string_view lines) {
    for (size_t at = 0; at < lines.size(); at += protocol::kMaxDataPayload)
      responder_.data(lines.substr(at, protocol::kMaxDataPayload));
    responder_.item(protocol::encodeReply(part));
  }

  static constexpr size_t kMostWarnings = 200;
  static constexpr int kMostSteps = 64;

  EventLoop& loop_;
  const LogDirectory dir_;
  const protocol::LogFilesRequest request_;
  const Responder responder_;
  std::list<Tracked> files_;
  std::list<Tracked>::iterator next_ = files_.end();
  std::set<std::string> warned_;
  SteadyTime scanned_{};
  int steps_ = 0;  // for the current file in this round
  bool is_first_scan_ = true;
  bool is_behind_ = false;
  Timer timer_;
};

}  // namespace

KeptRequest onLogFiles(const Parts& parts, const protocol::LogFilesRequest& request,
                       const Responder& responder) {
  const protocol::InstanceRef& ref = request.instance;
  if (const auto name = parseServiceName(ref.service); !name)
    return reject(responder, name.error());
  const std::string dir = paths::logDir(parts.host.root, ref.service, ref.index);
  if (!request.pattern.empty())
    return std::make_shared<LogFilesStream>(parts.host.loop, dir, request, responder);
  const LogDirectory directory(dir);
  for (const char* pattern : {"*", "*/*", "*/*/*"})
    for (const FoundLogFile& found : directory.find(pattern).files)
      responder.item(protocol::encodeReply(protocol::LogFilePart{.file = found.name}));
  responder.reply(protocol::encodeReply(protocol::Empty{}));
  return nullptr;
}

}  // namespace cctl::shim
