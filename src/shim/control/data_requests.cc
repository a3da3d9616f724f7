#include "shim/control/data_requests.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "protocol/events.h"
#include "protocol/frame_compression.h"
#include "shim/backup/replacement.h"
#include "shim/container/layer_files.h"
#include "shim/control/data_copies.h"
#include "shim/control/heartbeat.h"
#include "shim/control/without_guests.h"
#include "shim/data/archive.h"
#include "shim/data/disk_swap.h"
#include "shim/data/own_account.h"
#include "shim/data/volumes_mark.h"
#include "shim/host.h"
#include "shim/runs/in_progress.h"
#include "shim/storage/home.h"
#include "shim/storage/presence.h"
#include "shim/storage/room.h"
#include "shim/storage/staging.h"
#include "shim/supervise/guests.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

std::string instanceText(const protocol::InstanceRef& instance) {
  return fmt::format("{}/{}", instance.service, instance.index);
}

Result<void> checkMayCopy(const Parts& parts, const protocol::InstanceRef& instance,
                          const protocol::Caller& caller, bool may_run = false) {
  CCTL_CHECK(parseInstanceId(instanceText(instance)));
  CCTL_CHECK(parts.supervisor.fence(instance.service, caller));
  if (isRestoreIncomplete(parts.host.root, instance))
    return fail(Code::kRefused, "a restore of {} is in progress, or is being undone",
                instanceText(instance));
  if (may_run) return {};
  if (const auto runs = runsOnData(parts.host.root, instance); !runs.empty())
    return fail(Code::kRefused, "cannot copy the data of {} while {} uses it",
                instanceText(instance), runs.front());
  for (const protocol::InstanceStatus& status : parts.supervisor.status(instance.service, false))
    if (status.index == instance.index && status.state != protocol::InstanceState::kStopped &&
        status.state != protocol::InstanceState::kFailed)
      return fail(Code::kRefused, "cannot copy the data of {} while it is {}; stop it first",
                  instanceText(instance), protocol::stateName(status.state));
  return {};
}

template <typename T>
Result<std::string> payloadOf(const Result<T>& reply) {
  if (!reply) return fail(reply.error());
  return protocol::encodeReply(*reply);
}

void replyWith(const Responder& responder, const Result<std::string>& payload) {
  if (payload)
    responder.reply(*payload);
  else
    responder.error(payload.error());
}

// Moves an archive between the client and a worker, through a socket pair. Destroying it closes
// the socket, which ends the worker.
class DataTransfer : public Request, public std::enable_shared_from_this<DataTransfer> {
 public:
  DataTransfer(Host& host, const Responder& responder)
      : host_(host), responder_(responder), heartbeat_(host.loop, responder) {}

  // `work` gets the worker's end of the socket.
  Result<void> begin(Workers& workers,
                     const std::function<Result<protocol::DataSummary>(int)>& work) {
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0)
      return failErrno(errno, "socketpair");
    socket_.reset(ends[0]);
    const Fd theirs(ends[1]);
    workers.begin([work, end = theirs.get()] { return payloadOf(work(end)); },
                  [weak = weak_from_this()](const Result<std::string>& payload) {
                    if (const auto self = weak.lock()) self->onWorkerDone(payload);
                  },
                  {.file = theirs.get()});
    return {};
  }

 protected:
  virtual void onWorkerDone(const Result<std::string>& payload) = 0;

  Host& host_;
  const Responder responder_;
  Heartbeat heartbeat_;
  Fd socket_;
  Watch watch_;
};

class DataRead final : public DataTransfer {
 public:
  DataRead(Host& host, const protocol::DataReadRequest& request, const Responder& responder)
      : DataTransfer(host, responder),
        observer_(host.journal.observe([request, responder](const protocol::Event& event) {
          const protocol::InstanceRef& instance = request.instance;
          if (!request.live && event.kind == protocol::EventKind::kStart &&
              event.service == instance.service && event.index == instance.index)
            responder.error({Code::kRefused, instanceText(instance) +
                                                 " was started while its data was being copied"});
        })) {
    if (request.compressed) compressor_.emplace();
  }
  ~DataRead() override { host_.journal.unobserve(observer_); }

  void onDrained() override {
    if (!watch_ && socket_)
      watch_ = host_.loop.watch(socket_.get(), EPOLLIN, [this](uint32_t) { forward(); });
  }

 private:
  void forward() {
    if (responder_.congested()) return watch_.reset();
    std::array<char, 2 * packed::kBlockSize> buffer;  // NOLINT(*-member-init)
    const ssize_t got =
        ::recv(socket_.get(), buffer.data(),
               compressor_ ? std::min(buffer.size(), protocol::kMostBytesPerCompressedFrame)
                           : buffer.size(),
               MSG_DONTWAIT);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got < 0) return responder_.error(failErrno(errno, "cannot read the archive").error());
    const std::string_view bytes(buffer.data(), static_cast<size_t>(got));
    if (got > 0)
      return compressor_ ? responder_.data(compressor_->compress(bytes)) : responder_.data(bytes);
    watch_.reset();
    socket_.reset();
    finishIfComplete();
  }

  void onWorkerDone(const Result<std::string>& payload) override {
    payload_ = payload;
    finishIfComplete();
  }

  void finishIfComplete() {
    if (!payload_ || socket_) return;
    host_.journal.flush();  // reveals a start in this turn
    replyWith(responder_, *payload_);
  }

  const uint64_t observer_;
  std::optional<protocol::FrameCompressor> compressor_;
  std::optional<Result<std::string>> payload_;
};

class DataWrite final : public DataTransfer {
 public:
  DataWrite(Host& host, const Responder& responder, bool is_compressed)
      : DataTransfer(host, responder), is_compressed_(is_compressed) {}

  void onData(std::string_view bytes) override {
    const Result<std::string> plain =
        is_compressed_ ? protocol::decompressFrame(bytes) : std::string();
    if (!plain) return responder_.error(plain.error());
    unsent_ += is_compressed_ ? std::string_view(*plain) : bytes;
    forward();
  }
  // No frame is delivered while `unsent_` has bytes.
  void onEnd() override { ::shutdown(socket_.get(), SHUT_WR); }

 private:
  void forward() {
    const ssize_t put =
        ::send(socket_.get(), unsent_.data(), unsent_.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    if (put >= 0)
      unsent_.erase(0, static_cast<size_t>(put));
    else if (errno == EPIPE || errno == ECONNRESET)
      unsent_.clear();  // the worker has failed, and its error follows
    responder_.pauseInput(!unsent_.empty());
    if (unsent_.empty())
      watch_.reset();
    else if (!watch_)
      watch_ = host_.loop.watch(socket_.get(), EPOLLOUT, [this](uint32_t) { forward(); });
  }

  void onWorkerDone(const Result<std::string>& payload) override { replyWith(responder_, payload); }

  const bool is_compressed_;
  std::string unsent_;
};

KeptRequest beginDataRead(const Parts& parts, Workers& workers,
                          const protocol::DataReadRequest& request, const Responder& responder) {
  const protocol::InstanceRef& instance = request.instance;
  if (auto may = checkMayCopy(parts, instance, request.caller, request.live); !may)
    return reject(responder, may.error());
  const std::string dir = paths::dataDir(parts.host.root, instance.service, instance.index);
  parts.host.journal.flush();  // an earlier start must not count as a new one
  const auto read = std::make_shared<DataRead>(parts.host, request, responder);
  const auto begun = read->begin(
      workers, [dir, root = parts.host.root, request](int out) -> Result<protocol::DataSummary> {
        CCTL_CHECK(finishSwap(root, request.instance));
        moveHomeIntoData(root, request.instance);
        CCTL_TRY(protocol::DataSummary summary,
                 packTree(dir, out, accountsOfData(root, request.instance), request.live));
        summary.backup = readStorageRecord(root, request.instance).backup;
        return summary;
      });
  if (!begun) return reject(responder, begun.error());
  read->onDrained();
  return read;
}

KeptRequest beginDataWrite(const Parts& parts, Workers& workers,
                           const protocol::DataWriteRequest& request, const Responder& responder) {
  const auto to = copyTargetOf(parts.host.root, request.instance, request.volume);
  if (!to) return reject(responder, to.error());
  if (auto may =
          checkMayCopy(parts, request.instance, request.caller, request.imports && !to->in_place);
      !may)
    return reject(responder, may.error());
  if (auto made = ensureAutoAccount(request.account); !made) return reject(responder, made.error());
  const auto write = std::make_shared<DataWrite>(parts.host, responder, request.compressed);
  const auto begun = write->begin(
      workers, [root = parts.host.root, request](int in) { return stageData(root, request, in); });
  if (!begun) return reject(responder, begun.error());
  responder.item(protocol::encodeReply(protocol::Empty{}));
  return write;
}

KeptRequest replyFromWorker(Host& host, Workers& workers, const Worker::Work& work,
                            const Responder& responder, std::optional<Millis> timeout) {
  workers.begin(work,
                [responder](const Result<std::string>& payload) { replyWith(responder, payload); },
                {.timeout = timeout});
  return std::make_shared<Heartbeat>(host.loop, responder);
}

void journalDataChange(Host& host, const protocol::InstanceRef& instance,
                       const protocol::Caller& caller, std::string text) {
  protocol::Event event;
  event.service = instance.service;
  event.index = instance.index;
  event.by = caller.by;
  event.reason = caller.reason;
  event.text = std::move(text);
  host.journal.append(std::move(event));
}

// The renames happen in the loop, so that no start can come between the check and them.
KeptRequest beginDataCommit(const Parts& parts, Workers& workers,
                            const protocol::DataCommitRequest& request,
                            const Responder& responder) {
  Host& host = parts.host;
  if (auto may = checkMayCopy(parts, request.instance, request.caller); !may)
    return reject(responder, may.error());
  const auto to = copyTargetOf(host.root, request.instance, request.volume);
  if (!to) return reject(responder, to.error());
  const auto reply = commitData(host.root, request, *to, host.loop.clock().wall());
  if (!reply) return reject(responder, reply.error());
  std::string text = "install copied data";
  if (!reply->set_aside.empty()) text += "; the previous data is in " + reply->set_aside;
  journalDataChange(host, request.instance, request.caller, std::move(text));
  const auto sync = [root = host.root, ref = request.instance, to, reply,
                     backup = request.backup]() -> Result<std::string> {
    CCTL_CHECK(finishSwap(root, ref));
    CCTL_CHECK(syncDir(paths::dataDir(root, ref.service, ref.index)));
    CCTL_CHECK(syncDir(paths::instanceDir(root, ref.service, ref.index)));
    CCTL_CHECK(acceptStorage(root, ref, to->dir));
    if (backup != protocol::BackupRecord())
      CCTL_CHECK(editStorageRecord(root, ref, [&](StorageRecord& record) {
        record.backup = backup;
        record.backup.proven.clear();  // this host may lack restic, or a key
      }));
    return payloadOf(reply);
  };
  const auto done = [&host, ref = request.instance, responder](const Result<std::string>& payload) {
    host.storage.follow(ref);
    replyWith(responder, payload);
  };
  workers.begin(sync, done, {});
  return std::make_shared<Heartbeat>(host.loop, responder);
}

KeptRequest readWithoutGuests(const Parts& parts, Workers& workers,
                              const protocol::DataReadRequest& request,
                              const Responder& responder) {
  const auto begin = [&parts, &workers, request, responder] {
    return beginDataRead(parts, workers, request, responder);
  };
  if (request.live || !checkMayCopy(parts, request.instance, request.caller)) return begin();
  return withoutGuests(parts, request.instance, DataAccess::kClosed, responder, begin);
}

KeptRequest commitWithoutGuests(const Parts& parts, Workers& workers,
                                const protocol::DataCommitRequest& request,
                                const Responder& responder) {
  if (auto may = checkMayCopy(parts, request.instance, request.caller); !may)
    return reject(responder, may.error());
  return withoutGuests(parts, request.instance, DataAccess::kReplaced, responder,
                       [&parts, &workers, request, responder] {
                         return beginDataCommit(parts, workers, request, responder);
                       });
}

KeptRequest beginLayerFiles(const Parts& parts, Workers& workers,
                            const protocol::LayerFilesRequest& request,
                            const Responder& responder) {
  for (const protocol::InstanceRef& ref : {request.instance, request.owner})
    if (auto id = parseInstanceId(instanceText(ref)); !id) return reject(responder, id.error());
  return replyFromWorker(
      parts.host, workers,
      [root = parts.host.root, request] { return payloadOf(examineLayerFiles(root, request)); },
      responder, std::nullopt);
}

KeptRequest beginDataInfo(const Parts& parts, Workers& workers,
                          const protocol::DataInfoRequest& request, const Responder& responder) {
  const protocol::InstanceRef& instance = request.instance;
  if (auto id = parseInstanceId(instanceText(instance)); !id) return reject(responder, id.error());
  return replyFromWorker(
      parts.host, workers,
      [root = parts.host.root, request] { return payloadOf(inspectDataCopy(root, request)); },
      responder, request.use && !request.whole ? std::optional(kStorageTimeout) : std::nullopt);
}

KeptRequest beginDiskRoom(const Parts& parts, Workers& workers,
                          const protocol::DiskRoomRequest& request, const Responder& responder) {
  return replyFromWorker(
      parts.host, workers,
      [&] { return protocol::encodeReply(measureRoom(parts.host.root, request.path)); }, responder,
      kStorageTimeout);
}

KeptRequest onDataAccept(const Parts& parts, const protocol::DataAcceptRequest& request,
                         const Responder& responder) {
  const auto accepted = checkMayCopy(parts, request.instance, request.caller, true).and_then([&] {
    restoreMovedData(parts.host.root, request.instance);
    return acceptStorage(parts.host.root, request.instance, "/");
  });
  if (!accepted) return reject(responder, accepted.error());
  parts.host.storage.follow(request.instance);
  if (parts.host.on_state_change) parts.host.on_state_change(request.instance);
  journalDataChange(parts.host, request.instance, request.caller,
                    "accept the present data directory");
  responder.reply(protocol::encodeReply(protocol::Empty{}));
  return nullptr;
}

KeptRequest beginDataList(const Parts& parts, Workers& workers,
                          const protocol::DataListRequest& request, const Responder& responder) {
  return replyFromWorker(
      parts.host, workers,
      [&] { return protocol::encodeReply(listDataCopies(parts.host.root, request.service)); },
      responder, std::nullopt);
}

template <typename T>
void addDataRequest(Router& router, const Parts& parts, Workers& workers,
                    KeptRequest (*begin)(const Parts&, Workers&, const T&, const Responder&)) {
  router.add<T>([&parts, &workers, begin](const T& request, const Responder& responder) {
    return begin(parts, workers, request, responder);
  });
}

}  // namespace

void addDataRequests(Router& router, const Parts& parts, Workers& workers) {
  addDataRequest(router, parts, workers, readWithoutGuests);
  addDataRequest(router, parts, workers, beginDataWrite);
  addDataRequest(router, parts, workers, commitWithoutGuests);
  addDataRequest(router, parts, workers, beginLayerFiles);
  addDataRequest(router, parts, workers, beginDataInfo);
  addDataRequest(router, parts, workers, beginDiskRoom);
  addDataRequest(router, parts, workers, beginDataList);
  router.add(parts, onDataAccept);
}

}  // namespace cctl::shim
