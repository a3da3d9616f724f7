#include "shim/os/listener_owner.h"

#include <algorithm>
#include <optional>
#include <set>

#include "base/file.h"
#include "shim/os/proc.h"
#include "shim/os/process_tag.h"

namespace cctl::shim {
namespace {

// Inodes of sockets that listen on the port, from /proc/PID/net/tcp or tcp6.
void addListeners(const std::string& path, int port, std::set<std::string>& inodes) {
  const auto text = readFile(path, 64u << 20);
  if (!text) return;
  const std::string wanted = fmt::format(":{:04X} ", port);
  size_t at = 0;
  while (at < text->size()) {
    const size_t end = std::min(text->find('\n', at), text->size());
    const std::string_view line = std::string_view(*text).substr(at, end - at);
    at = end + 1;
    // "  0: 00000000:1F90 00000000:0000 0A …": local address, remote address, state 0A = LISTEN,
    // and the inode as the tenth field.
    const size_t local = line.find(wanted);
    if (local > 45) continue;  // or npos
    std::vector<std::string_view> fields;
    for (size_t i = 0; i < line.size();) {
      const size_t begin = line.find_first_not_of(' ', i);
      if (begin == std::string_view::npos) break;
      i = std::min(line.find(' ', begin), line.size());
      fields.push_back(line.substr(begin, i - begin));
    }
    if (fields.size() > 9 && fields[3] == "0A" && fields[1].ends_with(wanted.substr(0, 5)))
      inodes.insert(fmt::format("socket:[{}]", fields[9]));
  }
}

// nullopt if /proc hides the descriptors.
std::optional<bool> holdsSocket(int pid, const std::set<std::string>& inodes) {
  const auto descriptors = descriptorsOf(pid);
  if (!descriptors)
    return descriptors.error().code == Code::kNotFound ? std::optional(false) : std::nullopt;
  return std::ranges::any_of(*descriptors,
                             [&](const auto& one) { return inodes.contains(one.second); });
}

}  // namespace

ListenerOwner listenerOwnerOf(int port, int main,
                              const std::function<std::vector<int>()>& processes) {
  std::set<std::string> inodes;
  addListeners(fmt::format("/proc/{}/net/tcp", main), port, inodes);
  addListeners(fmt::format("/proc/{}/net/tcp6", main), port, inodes);
  const auto may_hold = [&](int pid) { return holdsSocket(pid, inodes).value_or(true); };
  if (inodes.empty() || may_hold(main) || std::ranges::any_of(processes(), may_hold))
    return ListenerOwner::kInstance;
  const uint64_t started = readProcStat(main).value_or(ProcStat()).start_ticks;
  const auto is_another = [&](int pid) {
    if (!holdsSocket(pid, inodes).value_or(false)) return false;
    const uint64_t tag = processTagOf(pid);
    return (tag != 0 && tag != processTagOf(main)) ||
           readProcStat(pid).value_or(ProcStat()).start_ticks < started;
  };
  return std::ranges::any_of(allPids(), is_another) ? ListenerOwner::kAnother
                                                    : ListenerOwner::kUnknown;
}

}  // namespace cctl::shim
