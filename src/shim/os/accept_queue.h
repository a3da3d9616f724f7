// The connections that a server has accepted, and those that wait for it.
#pragma once

#include <cstdint>
#include <set>
#include <string>

namespace cctl::shim {

// The kernel does not list a connection that its client has reset, although it stays in the queue.
struct AcceptQueue {
  uint64_t length = 0;              // with those
  std::set<std::string> waiting{};  // the peers of the others
  std::set<uint64_t> accepted{};    // the inodes of the open connections
  // Those of them with a request that is not read yet. A pool of threads has its queue there.
  std::set<uint64_t> unread{};
};

// Of these ports in the network of that process.
AcceptQueue readAcceptQueue(int pid, const std::set<int>& ports);

// Whether a server that has a backlog is working on it. One that hangs accepts nothing more, or
// else everything.
bool isWorkingOff(const AcceptQueue& before, const AcceptQueue& now);

}  // namespace cctl::shim
