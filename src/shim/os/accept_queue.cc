#include "shim/os/accept_queue.h"

#include <algorithm>

#include "shim/os/connections.h"

namespace cctl::shim {

AcceptQueue readAcceptQueue(int pid, const std::set<int>& ports) {
  AcceptQueue queue;
  for (const TcpSocket& socket : tcpSockets(fmt::format("/proc/{}/net", pid))) {
    if (!ports.contains(socket.local_port)) continue;
    if (socket.state == TcpState::kListen) queue.length += socket.received;
    if (socket.state != TcpState::kEstablished && socket.state != TcpState::kCloseWait) continue;
    if (socket.inode == 0)
      queue.waiting.insert(socket.peer());
    else
      queue.accepted.insert(socket.inode);
    if (socket.inode != 0 && socket.received > 1)
      queue.unread.insert(socket.inode);  // FIN counts as one
  }
  return queue;
}

bool isWorkingOff(const AcceptQueue& before, const AcceptQueue& now) {
  const auto was_read = [&](uint64_t inode) {
    return now.accepted.contains(inode) && !now.unread.contains(inode);
  };
  if (!now.unread.empty() && std::ranges::any_of(before.unread, was_read)) return true;
  if (before.length == 0 || now.length == 0) return false;
  const auto arrived = static_cast<uint64_t>(std::ranges::count_if(
      now.waiting, [&](const std::string& peer) { return !before.waiting.contains(peer); }));
  // The table is not read in one instant, so a few arrivals can be missing from the length.
  const uint64_t doubt = 2 + arrived / 10;
  return now.length + doubt < before.length + arrived ||
         !std::ranges::includes(before.accepted, now.accepted);
}

}  // namespace cctl::shim
