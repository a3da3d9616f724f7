#include "ops/core/unreachable.h"

namespace cctl::ops {

void warnOfUnreachable(const Operation& operation, const HostName& host,
                       const std::string& effect) {
  if (!operation.reported->isNew(host.str() + effect)) return;
  if (!operation.fleet.isNews(host)) return operation.events.step(host.str(), effect);
  const bool has_advice = effect.find("'clusterctl ") != std::string::npos;
  operation.events.warning(
      host.str(),
      effect + (has_advice ? ""
                           : "; it keeps its instances, endpoints and routes until a master or "
                             "'clusterctl sync' reaches it"));
}

void warnOfHost(const Operation& operation, const HostName& host, const Error& error,
                const std::string& effect) {
  if (error.code == Code::kUnreachable) return warnOfUnreachable(operation, host, effect);
  operation.warnOnce(host.str(), effect);
}

}  // namespace cctl::ops
