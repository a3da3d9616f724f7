#include "shim/supervise/check_log.h"

#include "shim/os/socket_address.h"

namespace cctl::shim {

void CheckLog::expire(SteadyTime now) {
  while (!checks_.empty() && checks_.front().at + kKeptFor <= now) checks_.pop_front();
}

void CheckLog::note(int socket, SteadyTime now) {
  expire(now);
  if (now < notes_until_) checks_.push_back({now, {localEndOf(socket), peerEndOf(socket)}});
}

std::vector<protocol::ConnectionEnds> CheckLog::read(SteadyTime now) {
  expire(now);
  notes_until_ = now + kKeptFor;
  std::vector<protocol::ConnectionEnds> ends;
  for (const Check& one : checks_) ends.push_back(one.ends);
  return ends;
}

CheckLog& checkLog() {
  thread_local CheckLog log;
  return log;
}

}  // namespace cctl::shim
