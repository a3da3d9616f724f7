#include "shim/control/cluster_requests.h"

#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/cluster_facts.h"
#include "shim/container/port_filter.h"
#include "shim/host.h"
#include "shim/releases/generation_files.h"

namespace cctl::shim {
namespace {

void forEachProcess(const Host& host,
                    const std::function<void(const protocol::GenerationSpec&, int pid)>& visit) {
  for (const InstanceRecord& instance : host.state.data().instances)
    for (const GenerationRecord& one : instance.generations) {
      if (!one.process) continue;
      if (const auto spec = readGeneration(host.root, instance.ref, one.generation))
        visit(*spec, one.process->pid);
    }
}

KeptRequest onPeers(const Parts& parts, const protocol::PeersRequest& request,
                    const Responder& responder) {
  const std::string& root = parts.host.root;
  if (const auto stored = storePeers(root, request); !stored)
    return reject(responder, stored.error());
  forEachProcess(parts.host, std::bind_front(refilterPorts, root));
  responder.reply(protocol::encodeReply(protocol::Empty{}));
  return nullptr;
}

}  // namespace

void addClusterRequests(Router& router, const Parts& parts) {
  router.add(parts, onPeers);
  router.setClusterRelease(readFile(paths::clusterReleaseFile(parts.host.root)).value_or(""));
  router.add<protocol::ClusterReleaseRequest>([&](const auto& request, const Responder& responder) {
    router.setClusterRelease(request.release);
    answer<protocol::Empty>(responder)(
        replaceFile(paths::clusterReleaseFile(parts.host.root), request.release, 0644)
            .transform([] { return protocol::Empty{}; }));
    return KeptRequest();
  });
}

std::vector<int> guardedPorts(const Host& host) {
  std::vector<int> ports;
  forEachProcess(host, [&](const protocol::GenerationSpec& spec, int pid) {
    ports.append_range(filteredPorts(spec, pid));
  });
  return ports;
}

}  // namespace cctl::shim
