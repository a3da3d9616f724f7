#include "shim/control/chain_requests.h"

#include <sys/socket.h>

#include <cerrno>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/digest.h"
#include "protocol/chain.h"
#include "shim/chain/chain_process.h"
#include "shim/forward/message_channel.h"
#include "shim/host.h"
#include "shim/os/child.h"
#include "shim/os/socket_address.h"
#include "shim/releases/packs.h"
#include "shim/storage/disk_room.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

class ChainMembership final : public Request {
 public:
  ChainMembership(Host& host, const protocol::ChainServeRequest& request, int port,
                  StartedChainProcess started, const Responder& responder)
      : root_(host.root),
        service_(request.service),
        port_(port),
        responder_(responder),
        child_(host.loop, started.process.pid, std::move(started.process.pidfd)),
        channel_(
            host.loop, std::move(started.channel),
            std::bind_front(&ChainMembership::onMessage, this), [responder] {
              responder.error({Code::kFailed, "the process that passes the pack on has ended"});
            }) {
    channel_.send(request);
  }
  // The process may hang on the disk, so the loop waits for it only briefly.
  ~ChainMembership() override { child_.killGroup(); }

  void fetch(const protocol::ChainFetchRequest& request) { channel_.send(request); }

 private:
  void onMessage(const ChannelMessage& message) {
    auto report = message.as<protocol::ChainReport>();
    if (!report) return;
    report->port = port_;
    if (report->is_fatal) {
      removePack(root_, service_);
      responder_.error({Code::kFailed, report->problem});
    } else if (!responder_.congested()) {
      responder_.item(protocol::encodeReply(*report));
    }
  }

  std::string root_;
  std::string service_;
  int port_;
  Responder responder_;
  Child child_;
  MessageChannel channel_;
};

using ChainMemberships = std::map<std::string, std::weak_ptr<ChainMembership>>;  // by service

Result<Fd> listenForChain(const std::string& ip, int port) {
  CCTL_TRY(const SocketAddress address, socketAddress(ip, port));
  Fd socket(::socket(address.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket || ::bind(socket.get(), &address.any, sizeof address) != 0 ||
      ::listen(socket.get(), SOMAXCONN) != 0)
    return failErrno(errno, fmt::format("cannot listen on port {} of {}", port, ip));
  return socket;
}

Result<Fd> openChainPack(const Host& host, KeptPacks& kept,
                         const protocol::ChainServeRequest& request) {
  if (request.is_kept) return kept.open({request.service, request.id});
  removeStalePacks(host.root, host.loop.clock().wall());
  if (!hasRoomFor(request.size + request.unpacked_size, host.root))
    return fail(Code::kNoSpace, "its disk is nearly full");
  return openPack(host.root, {request.service, request.id, request.size});
}

Result<KeptRequest> joinChain(const Parts& parts, KeptPacks& kept, ChainMemberships& memberships,
                              const protocol::ChainServeRequest& request,
                              const Responder& responder) {
  if (!isSha256Hex(request.key) || !isSha256Hex(request.sha256))
    return fail(Code::kBadInput, "a chain's key and digest have 64 hex digits");
  if (request.pool_low < 1 || request.pool_low > request.pool_high || request.pool_high > 65535)
    return fail(Code::kBadInput, "{}-{} is not a range of ports", request.pool_low,
                request.pool_high);
  std::erase_if(memberships, [](const auto& one) { return one.second.expired(); });
  if (memberships.contains(request.service))
    return fail(Code::kLocked, "another command is sending {} to it", request.service);
  CCTL_TRY(const int port, parts.supervisor.chooseLinkPort({request.pool_low, request.pool_high}));
  CCTL_TRY(const Fd listener, listenForChain(request.address, port));
  CCTL_TRY(const Fd pack, openChainPack(parts.host, kept, request));
  CCTL_TRY(StartedChainProcess started, startChainProcess(pack, listener));
  auto membership =
      std::make_shared<ChainMembership>(parts.host, request, port, std::move(started), responder);
  memberships[request.service] = membership;
  return membership;
}

}  // namespace

void addChainRequests(Router& router, const Parts& parts, const std::shared_ptr<KeptPacks>& kept) {
  const auto memberships = std::make_shared<ChainMemberships>();
  router.add<protocol::ChainServeRequest>([&parts, kept, memberships](const auto& request,
                                                                      const Responder& responder) {
    const Result<KeptRequest> joined = joinChain(parts, *kept, *memberships, request, responder);
    return joined ? *joined : reject(responder, joined.error());
  });
  router.add<protocol::ChainFetchRequest>(
      [memberships](const protocol::ChainFetchRequest& request, const Responder& responder) {
        const auto found = memberships->find(request.service);
        const auto membership = found == memberships->end() ? nullptr : found->second.lock();
        if (!membership)
          return reject(responder, {Code::kNotFound, "it is in no chain of " + request.service});
        membership->fetch(request);
        responder.reply(protocol::encodeReply(protocol::Empty{}));
        return KeptRequest();
      });
}

}  // namespace cctl::shim
