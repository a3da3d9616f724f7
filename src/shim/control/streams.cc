#include "shim/control/streams.h"

#include <fcntl.h>
#include <malloc.h>
#include <unistd.h>

#include <algorithm>
#include "base/file.h"
#include "protocol/file_list.h"
#include "shim/releases/packs.h"
#include "shim/releases/verification.h"

namespace cctl::shim {
namespace {

constexpr size_t kSlice = 8u << 20;  // bytes hashed or copied in one turn of the loop

constexpr size_t kMaxVerifyProblems = 2'000;  // of one release: they must fit in a frame

// Work that continues from the loop as long as the request lives.
template <typename Self, typename Step>
void later(EventLoop& loop, const std::shared_ptr<Self>& self, Step step) {
  loop.soon([weak = std::weak_ptr<Self>(self), step] {
    if (const auto alive = weak.lock()) step(*alive);
  });
}

// ---- push --------------------------------------------------------------------------------------

class Push final : public Request, public std::enable_shared_from_this<Push> {
 public:
  Push(Host& host, std::unique_ptr<Incoming> incoming, const protocol::PushRequest& request,
       const Responder& responder)
      : host_(host),
        incoming_(std::move(incoming)),
        name_(request.service),
        version_(request.version),
        by_(request.by),
        responder_(responder),
        sealer_(host.loop, 0) {}

  void prepare() {
    if (!incoming_) return;  // failed meanwhile: data came before it was asked for
    auto ready = incoming_->reuse(kSlice);
    if (!ready) return failWith(ready.error());
    if (!*ready) return later(host_.loop, shared_from_this(), [](Push& self) { self.prepare(); });
    asked_ = true;
    responder_.item(protocol::encodeReply(protocol::PushNeed{incoming_->needed()}));
    if (incoming_->needed().empty()) finish();
  }

  void onData(std::string_view bytes) override {
    if (!incoming_) return;  // failed before
    if (!asked_) return failWith({Code::kCorrupt, "data before the shim has asked for any"});
    if (auto fed = incoming_->feed(bytes); !fed) failWith(fed.error());
  }

  void onEnd() override {
    if (!incoming_ || !asked_) return;
    const std::string pack = incoming_->awaitsAllContent() ? findPack(host_.root, name_) : "";
    if (pack.empty())
      finish();
    else
      unpack(pack);
  }

 private:
  // A failure is not journaled: the client sends the files in another form.
  void unpack(const std::string& pack) {
    asked_ = false;
    const int shim = ::getpid();
    sealer_.begin([this, shim, pack] { return becomeWorkerOf(shim) && incoming_->unpack(pack); },
                  [weak = weak_from_this()](bool unpacked) {
                    const auto self = weak.lock();
                    if (self && self->incoming_) self->onUnpacked(unpacked);
                  },
                  incoming_->openFd());
  }

  void onUnpacked(bool unpacked) {
    if (unpacked) {
      incoming_->markUnpacked();
      return install();
    }
    incoming_.reset();
    removePack(host_.root, name_);
    responder_.error({Code::kCorrupt, fmt::format("{} {} could not be rebuilt from the patch or "
                                                  "compressed data",
                                                  name_, version_)});
  }

  // If the child fails, install() seals again and so reports the reason.
  void finish() {
    asked_ = false;  // no more data
    if (!incoming_->isSlowToSeal()) return install();
    sealer_.begin([this] { return incoming_->seal().has_value(); },
                  [weak = weak_from_this()](bool sealed) {
                    const auto self = weak.lock();
                    if (!self || !self->incoming_) return;
                    if (sealed) self->incoming_->markSealed();
                    self->install();
                  });
  }

  void install() {
    protocol::PushReply reply;
    reply.received = incoming_->received();
    auto installed = incoming_->finish();
    if (!installed) return failWith(installed.error());
    reply.installed = *installed;
    if (reply.installed) removePack(host_.root, name_);
    const std::string damage = std::exchange(incoming_, nullptr)->damage();
    ::malloc_trim(0);  // the push held copies of the file list
    if (reply.installed)
      record(protocol::EventKind::kInstall,
             damage.empty() ? "installed" : "reinstalled, as it had been altered: " + damage);
    responder_.reply(protocol::encodeReply(reply));
  }

  void failWith(const Error& error) {
    incoming_.reset();
    record(protocol::EventKind::kRefused, error.message);
    responder_.error(error.context(fmt::format("{} {}", name_, version_)));
  }

  void record(protocol::EventKind kind, std::string text) {
    protocol::Event event;
    event.kind = kind;
    event.service = name_;
    event.version = version_;
    event.by = by_;
    event.text = std::move(text);
    host_.journal.append(std::move(event));
  }

  Host& host_;
  std::unique_ptr<Incoming> incoming_;
  std::string name_;
  std::string version_;
  std::string by_;
  Responder responder_;
  bool asked_ = false;
  Background sealer_;
};

// Receives the file list and then continues as an ordinary push.
class ListPush final : public Request {
 public:
  // With a `base`, the list is a difference.
  ListPush(Host& host, protocol::PushRequest request, std::shared_ptr<const ReleaseManifest> base,
           Responder responder)
      : host_(host),
        request_(std::move(request)),
        base_(std::move(base)),
        responder_(std::move(responder)) {}

  void onData(std::string_view bytes) override {
    if (push_) return push_->onData(bytes);
    received_ += bytes.size();
    if (received_ > protocol::kMaxFileListBytes)
      return responder_.error({Code::kRefused, "the file list is too large"});
    partial_line_ += bytes;
    if (auto taken = protocol::takeFileLines(partial_line_, request_.files); !taken)
      responder_.error(taken.error());
  }

  void onEnd() override {
    if (push_) return push_->onEnd();
    if (!partial_line_.empty())
      return responder_.error({Code::kCorrupt, "the file list ends within a line"});
    if (base_)
      request_.files = protocol::applyListDifference(base_->files, std::move(request_.files));
    if (request_.files.size() > protocol::kMaxListedFiles)
      return responder_.error({Code::kRefused, "the file list is too large"});
    const protocol::PushRequest request = std::move(request_);
    auto incoming = host_.store.push(request);
    if (!incoming) return responder_.error(incoming.error());
    push_ = beginPush(host_, std::move(*incoming), request, responder_);
  }

 private:
  Host& host_;
  protocol::PushRequest request_;
  std::shared_ptr<const ReleaseManifest> base_;
  Responder responder_;
  std::string partial_line_;
  size_t received_ = 0;
  std::shared_ptr<Request> push_;
};

// ---- verify ------------------------------------------------------------------------------------

class Verify final : public Request, public std::enable_shared_from_this<Verify> {
 public:
  Verify(Host& host, std::vector<Supervisor::Running> running,
         const protocol::VerifyRequest& request, const Responder& responder)
      : host_(host), responder_(responder) {
    for (const ReleaseManifest* release : host.store.releases(request.service))
      releases_.push_back(host.store.share(release->service, release->version));
    for (Supervisor::Running& process : running)
      if (request.service.empty() || process.ref.service == request.service)
        running_.push_back(std::move(process));
  }

  void step() {
    if (responder_.congested()) return;  // onDrained goes on
    if (check_) return;
    if (!releases_.empty()) return checkRelease();
    if (!stepProcess()) return responder_.reply(protocol::encodeReply(protocol::Empty{}));
    later(host_.loop, shared_from_this(), [](Verify& self) { self.step(); });
  }

  void onDrained() override { step(); }

 private:
  void checkRelease() {
    const auto release = releases_.front();
    releases_.pop_front();
    check_ = std::make_unique<Verification>(
        host_.loop, ReleaseCheck(host_.store.dirOf(*release), release, nullptr),
        Verification::Purpose::kReport,
        [this, release](const std::vector<Difference>& differences) {
          protocol::VerifyItem item;
          item.service = release->service;
          item.version = release->version;
          item.digest = release->digest;
          for (const Difference& one : differences)
            if (item.problems.size() < kMaxVerifyProblems) item.problems.push_back(one.text());
          if (const size_t more = differences.size() - item.problems.size(); more > 0)
            item.problems.push_back(fmt::format("and {} more", more));
          responder_.item(protocol::encodeReply(item));
          check_.reset();
          later(host_.loop, shared_from_this(), [](Verify& self) { self.step(); });
        });
    check_->begin();
  }

  bool stepProcess() {
    if (running_.empty()) return false;
    const Supervisor::Running& process = running_.front();
    if (!exe_) {
      exe_.reset(
          ::open(fmt::format("/proc/{}/exe", process.program_pid).c_str(), O_RDONLY | O_CLOEXEC));
      sha_ = Sha256();
    }
    if (exe_ && hashSome()) return true;
    protocol::VerifyItem item;
    item.service = process.ref.service;
    item.version = process.version;
    item.index = process.ref.index;
    item.pid = process.pid;
    if (const auto* release = host_.store.find(process.ref.service, process.version))
      item.digest = release->digest;
    if (exe_)
      item.exe_sha256 = sha_.hex();
    else
      item.problems.emplace_back("its executable cannot be read");
    exe_.reset();
    responder_.item(protocol::encodeReply(item));
    running_.pop_front();
    return true;
  }

  // True while there is more.
  bool hashSome() {
    std::string buffer(kSlice, '\0');
    const ssize_t got = ::read(exe_.get(), buffer.data(), buffer.size());
    if (got <= 0) return false;
    sha_.update({buffer.data(), static_cast<size_t>(got)});
    return true;
  }

  Host& host_;
  Responder responder_;
  std::deque<std::shared_ptr<const ReleaseManifest>> releases_;
  std::deque<Supervisor::Running> running_;
  std::unique_ptr<Verification> check_;
  Fd exe_;
  Sha256 sha_;
};

// ---- logs --------------------------------------------------------------------------------------

class Logs final : public Request, public std::enable_shared_from_this<Logs> {
 public:
  Logs(Host& host, std::shared_ptr<LogFile> log, const protocol::LogsRequest& request,
       const Responder& responder)
      : host_(host),
        log_(std::move(log)),
        responder_(responder),
        follow_(request.follow),
        positions_(request.positions) {
    const int lines = std::max(request.lines, 0);
    position_ = request.from ? *request.from : log_->tail(lines);
    if (!follow_ && !request.from) left_ = static_cast<size_t>(lines);
    if (follow_) subscription_ = log_->subscribe([this] { wake(); });
  }
  ~Logs() override {
    if (follow_) log_->unsubscribe(subscription_);
  }

  // A part in each turn, as below.
  void pump() {
    waking_ = false;
    if (responder_.congested()) return;  // onDrained goes on
    std::string text = log_->read(position_, protocol::kMaxDataPayload);
    if (left_) text.resize(endOfLines(text, *left_));
    if (text.empty()) return follow_ && !log_->closed() ? void() : finish();
    responder_.data(text);
    if (positions_) responder_.item(protocol::encodeReply(position_));
    wake();
  }

  void onDrained() override { wake(); }

 private:
  // Where the first `most` lines end, which are taken off `most`. A service may write faster than
  // is read: the end of the file is not to be waited for.
  static size_t endOfLines(std::string_view text, size_t& most) {
    size_t end = 0;
    while (most > 0) {
      const size_t next = text.find('\n', end);
      if (next == std::string_view::npos) return text.size();
      end = next + 1;
      --most;
    }
    return end;
  }

  void wake() {
    if (std::exchange(waking_, true)) return;
    later(host_.loop, shared_from_this(), [](Logs& self) { self.pump(); });
  }
  void finish() { responder_.reply(protocol::encodeReply(protocol::Empty{})); }

  Host& host_;
  std::shared_ptr<LogFile> log_;
  Responder responder_;
  const bool follow_;
  const bool positions_;
  bool waking_ = false;
  uint64_t subscription_ = 0;
  std::optional<size_t> left_;  // lines; nullopt: all that comes
  LogFile::Position position_;
};

// ---- events ------------------------------------------------------------------------------------

class Events final : public Request, public std::enable_shared_from_this<Events> {
 public:
  Events(Host& host, const protocol::EventsRequest& request, const Responder& responder)
      : host_(host), responder_(responder), request_(request) {
    // What was told before is lost, and numbers began anew.
    if (request_.after > host_.journal.lastSeq()) request_.after = 0;
    if (request_.follow) subscription_ = host_.journal.subscribe([this] { wake(); });
  }
  ~Events() override {
    if (request_.follow) host_.journal.unsubscribe(subscription_);
  }

  // Few at a time, however many are too old to be told: a service that crashes meanwhile is not to
  // wait for them.
  void pump() {
    static constexpr size_t kBatch = 256;
    waking_ = false;
    if (responder_.congested()) return;  // onDrained goes on
    const uint64_t before = request_.after;
    const auto events = host_.journal.read(request_.after, request_.since, kBatch, &request_.after);
    for (const protocol::Event& event : events)
      if (request_.services.empty() || std::ranges::count(request_.services, event.service) > 0)
        responder_.item(protocol::encodeReply(event));
    if (request_.after != before && request_.after < host_.journal.lastSeq()) return wake();
    if (!request_.follow) responder_.reply(protocol::encodeReply(protocol::Empty{}));
  }

  void onDrained() override { wake(); }

 private:
  void wake() {
    if (std::exchange(waking_, true)) return;
    later(host_.loop, shared_from_this(), [](Events& self) { self.pump(); });
  }

  Host& host_;
  Responder responder_;
  protocol::EventsRequest request_;
  bool waking_ = false;
  uint64_t subscription_ = 0;
};

}  // namespace

std::shared_ptr<Request> beginPush(Host& host, std::unique_ptr<Incoming> incoming,
                                   const protocol::PushRequest& request,
                                   const Responder& responder) {
  auto push = std::make_shared<Push>(host, std::move(incoming), request, responder);
  later(host.loop, push, [](Push& self) { self.prepare(); });
  return push;
}

std::shared_ptr<Request> beginListPush(Host& host, const protocol::PushListRequest& request,
                                       const Responder& responder) {
  std::shared_ptr<const ReleaseManifest> base;
  for (const ReleaseManifest* one : host.store.releases(request.release.service))
    if (one->digest == request.base_digest) base = host.store.share(one->service, one->version);
  if (!base) base = host.store.findInAnyService(request.release.version, request.base_digest);
  auto packed = readPackedList(host.root, request.release.service, request.packed_list);
  responder.item(
      protocol::encodeReply(protocol::PushListStart{base != nullptr, packed.has_value()}));
  protocol::PushRequest release = request.release;
  if (packed) {
    release.files = std::move(*packed);
    // The other lines may belong anywhere between these, and a difference is sorted.
    if (!base) base = std::make_shared<ReleaseManifest>();
  }
  return std::make_shared<ListPush>(host, std::move(release), base, responder);
}

std::shared_ptr<Request> beginVerify(Host& host, std::vector<Supervisor::Running> running,
                                     const protocol::VerifyRequest& request,
                                     const Responder& responder) {
  auto verify = std::make_shared<Verify>(host, std::move(running), request, responder);
  later(host.loop, verify, [](Verify& self) { self.step(); });
  return verify;
}

std::shared_ptr<Request> beginLogs(Host& host, std::shared_ptr<LogFile> log,
                                   const protocol::LogsRequest& request,
                                   const Responder& responder) {
  auto logs = std::make_shared<Logs>(host, std::move(log), request, responder);
  later(host.loop, logs, [](Logs& self) { self.pump(); });
  return logs;
}

std::shared_ptr<Request> beginEvents(Host& host, const protocol::EventsRequest& request,
                                     const Responder& responder) {
  auto events = std::make_shared<Events>(host, request, responder);
  later(host.loop, events, [](Events& self) { self.pump(); });
  return events;
}

}  // namespace cctl::shim
