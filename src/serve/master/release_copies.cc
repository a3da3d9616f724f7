#include "serve/master/release_copies.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <utility>
#include <vector>

#include "base/text.h"
#include "ops/artifacts/pack_fetch.h"
#include "ops/artifacts/push.h"
#include "ops/artifacts/specs.h"
#include "release/release_store.h"

namespace cctl::serve {
namespace {

constexpr ptrdiff_t kMostCopiesAtOnce = 2;  // each takes a thread that repairs use too
constexpr size_t kHostsCopiedToAtOnce = 8;
constexpr Millis kFetchedIsKept{30'000};  // after the last copy of it
constexpr char kExpireFetchedJob[] = "expire the fetched release";
constexpr uint64_t kDiskLeftByCopies = 64U << 20U;  // the registry may be on the same disk

// A fetch goes through a temporary directory into the store.
Result<void> checkRoomForCopy(uint64_t bytes, const std::string& store) {
  const uint64_t needed = kDiskLeftByCopies + bytes;
  std::error_code error;
  for (const std::filesystem::path& directory :
       {std::filesystem::path(store), std::filesystem::temp_directory_path(error)})
    if (std::filesystem::space(directory, error).available < needed)
      return fail(Code::kNoSpace, "it needs {} in {}", humanSize(needed), directory.string());
  return {};
}

Result<ops::HostConnection*> sourceOfCopy(ops::Operation& operation,
                                          const protocol::ReleaseCopy& request) {
  const HostName from(request.from_host);
  operation.fleet.begin({from}, ops::Need::kShim);
  CCTL_TRY(ops::HostConnection * host, operation.fleet.await(from));
  return operation.fleet.bulk(*host);
}

// The digest is verified here, and again by each host. Sign-off is the command's business.
Result<ops::ReleaseSource> fetchForCopy(ops::Operation& operation,
                                        const protocol::ReleaseCopy& request,
                                        const std::string& directory) {
  CCTL_TRY(const ServiceName service, parseServiceName(request.service));
  CCTL_TRY(const ServiceName from_service, parseServiceName(request.from_service));
  CCTL_TRY(const Version version, parseVersion(request.version));
  CCTL_TRY(ops::HostConnection * from, sourceOfCopy(operation, request));
  CCTL_TRY(const auto contents, ops::showRelease(*from, from_service, version, operation.cancel));
  constexpr uint64_t kBlock = 4096;
  uint64_t bytes = 0;
  for (const protocol::ReleaseFile& file : contents.files) bytes += 2 * (file.size + kBlock);
  CCTL_CHECK(checkRoomForCopy(bytes, directory));
  const auto store = std::make_shared<const release::ReleaseStore>(directory);
  CCTL_TRY(const ReleaseInfo info,
           ops::fetchRelease(operation, *store, from_service, version, request.digest,
                             {HostName(request.from_host)}, service));
  return ops::ReleaseSource{.info = info, .open = release::fileOpener(store, info), .store = store};
}

}  // namespace

struct ReleaseCopies::Fetched {
  std::shared_ptr<const std::string> scratch;  // has the files
  ops::ReleaseSource source;
  std::optional<ops::RelayedPack> relayed{};  // if set, `source` has only the file list
};

class ReleaseCopies::Copy final : private ops::EventSink {
 public:
  explicit Copy(ReleaseCopies& owner)
      : cancel(&owner.context_.stopping), owner_(owner), context_(owner.context_) {}

  void run(const protocol::ReleaseCopy& request) {
    const Result<void> done = copyAll(request);
    const std::lock_guard lock(mutex_);
    progress_.has_ended = true;
    if (!done) progress_.problem = done.error().message;
  }

  protocol::CopyProgress progress() {
    const std::lock_guard lock(mutex_);
    return progress_;
  }

  CancelToken cancel;
  Millis asked{0};  // guarded by the owner's mutex

 private:
  void onEvent(const ops::OpEvent& /*event*/) override {}
  void onTransfer(const std::string& host, uint64_t sent, uint64_t /*total*/) override {
    const std::lock_guard lock(mutex_);
    progress_.sent += sent - std::exchange(sent_[host], sent);
  }

  Result<void> copyAll(const protocol::ReleaseCopy& request) {
    BorrowedHosts hosts(context_.sessions, context_.model.inventory(), *this, &cancel);
    ops::FencedRegisters registers(context_.registers);
    ops::Operation operation{
        hosts, registers, *this, &cancel, masterIdentity(nullptr), "clusterctl serve"};
    CCTL_TRY(const ServiceName service, parseServiceName(request.service));
    std::vector<std::string> lacking = request.hosts;
    for (const Form form : {Form::kPack, Form::kRelease}) {
      if (lacking.empty() || (form == Form::kPack && !request.pack)) continue;
      const auto fetched = owner_.fetch(operation, request, form);
      if (!fetched && form == Form::kPack) continue;
      if (!fetched) return fail(fetched.error());
      lacking = pushToEach(operation, request, **fetched, service, lacking);
      owner_.keepFetched(*fetched);
    }
    return {};
  }

  // Returns the hosts that may still get it in another form.
  std::vector<std::string> pushToEach(ops::Operation& operation,
                                      const protocol::ReleaseCopy& request, const Fetched& fetched,
                                      const ServiceName& service,
                                      const std::vector<std::string>& hosts) {
    const ops::ReleaseSource source = fetched.source.forService(service);
    const ops::Pusher pusher(operation, source, std::min(hosts.size(), kHostsCopiedToAtOnce),
                             request.share);
    const auto push = [&](ops::HostConnection* host) -> Result<ops::PushOutcome> {
      CCTL_TRY(const auto offer, host->shim->call<protocol::OfferReply>(
                                     protocol::OfferRequest{.service = request.service,
                                                            .version = request.version,
                                                            .digest = request.digest,
                                                            .needs_own_copy = !request.share},
                                     Deadline::in(ops::kRequestTimeout), &cancel));
      return fetched.relayed ? pusher.pushRelayed(*host, offer, *fetched.relayed)
                             : pusher.push(*host, &offer);
    };
    std::vector<std::string> lacking;
    operation.runtime().forEach(hosts.size(), kHostsCopiedToAtOnce, [&](size_t i) {
      if (cancel.cancelled()) return;
      const HostName name(hosts[i]);
      operation.fleet.begin({name}, ops::Need::kShim);
      const auto pushed = operation.fleet.await(name).and_then(push);
      const std::lock_guard lock(mutex_);
      if (pushed)
        progress_.installed.push_back(hosts[i]);
      else if (fetched.relayed &&
               (pushed.error().code == Code::kNotFound || pushed.error().code == Code::kCorrupt))
        lacking.push_back(hosts[i]);
      else
        progress_.problem = pushed.error().message;
    });
    return lacking;
  }

  ReleaseCopies& owner_;
  const MasterContext& context_;
  std::mutex mutex_;
  protocol::CopyProgress progress_;
  std::map<std::string, uint64_t> sent_;
};

protocol::CopyProgress ReleaseCopies::follow(const protocol::ReleaseCopy& request) {
  // A master in the foreground may be as far from the hosts as the operator.
  if (context_.model.inventory()->bundle.empty())
    return {.has_ended = true, .problem = "it is not an installed master"};
  const std::lock_guard lock(mutex_);
  if (!copies_.contains(request.id)) {
    if (std::ranges::count_if(copies_, [](const auto& one) {
          return !one.second->progress().has_ended;
        }) >= kMostCopiesAtOnce)
      return {};  // the command asks again
    const auto copy = copies_[request.id] = std::make_shared<Copy>(*this);
    context_.slow_jobs.post("copy " + request.id, Millis(0),
                            [copy, request] { copy->run(request); });
  }
  Copy& copy = *copies_.at(request.id);
  copy.asked = context_.runtime.now();
  context_.quick_jobs.post("expire " + request.id, protocol::kCopyAskedWithin,
                           [this, id = request.id] { expire(id); });
  return copy.progress();
}

Result<std::shared_ptr<const ReleaseCopies::Fetched>> ReleaseCopies::fetch(
    ops::Operation& operation, const protocol::ReleaseCopy& request, Form form) {
  std::shared_ptr<const Fetched> last;
  {
    const std::lock_guard lock(mutex_);
    last = std::exchange(last_fetched_, nullptr);
  }
  const bool is_same = last && last->source.info.digest == request.digest &&
                       last->source.info.version.str() == request.version;
  if (is_same &&
      (!last->relayed || (form == Form::kPack && last->relayed->pack.id == request.pack->id)))
    return last;
  last.reset();  // frees its disk space
  Fetched fetched;
  CCTL_TRY(fetched.scratch, release::ReleaseStore(operation.inventory().releases).makeScratch());
  if (form == Form::kPack) {
    CCTL_CHECK(checkRoomForCopy(request.pack->size, *fetched.scratch));
    CCTL_TRY(ops::HostConnection * from, sourceOfCopy(operation, request));
    CCTL_TRY(fetched.relayed, ops::fetchRelayedPack(operation, *from, request, *fetched.scratch));
    fetched.source.info = fetched.relayed->release;
  } else {
    CCTL_TRY(fetched.source, fetchForCopy(operation, request, *fetched.scratch));
  }
  context_.log(fmt::format("fetched {} {} from {}{}, to copy it to other hosts", request.service,
                           request.version, request.from_host,
                           fetched.relayed ? " as it was uploaded" : ""));
  return std::make_shared<const Fetched>(std::move(fetched));
}

// Here and below, the files are removed after the lock is released.
void ReleaseCopies::keepFetched(std::shared_ptr<const Fetched> fetched) {
  const std::lock_guard lock(mutex_);
  last_fetched_.swap(fetched);
  fetched_until_ = context_.runtime.now() + kFetchedIsKept;
  context_.slow_jobs.post(kExpireFetchedJob, kFetchedIsKept, [this] { expireFetched(); });
}

void ReleaseCopies::expireFetched() {
  std::shared_ptr<const Fetched> expired;
  const std::lock_guard lock(mutex_);
  if (const Millis left = fetched_until_ - context_.runtime.now(); left > Millis(0))
    return context_.slow_jobs.post(kExpireFetchedJob, left, [this] { expireFetched(); });
  last_fetched_.swap(expired);
}

void ReleaseCopies::expire(const std::string& id) {
  const std::lock_guard lock(mutex_);
  const auto copy = copies_.find(id);
  if (copy == copies_.end()) return;
  if (const Millis left = copy->second->asked + protocol::kCopyAskedWithin - context_.runtime.now();
      left > Millis(0))
    return context_.quick_jobs.post("expire " + id, left, [this, id] { expire(id); });
  copy->second->cancel.cancel();
  copies_.erase(copy);
}

}  // namespace cctl::serve
