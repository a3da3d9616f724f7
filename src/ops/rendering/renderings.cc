#include "ops/rendering/renderings.h"

#include <algorithm>

#include "ops/artifacts/specs.h"

namespace cctl::ops {

Result<protocol::GenerationSpec> renderAgain(Operation& operation, const Manifest& manifest,
                                             const HostName& host,
                                             const protocol::GenerationSpec& running,
                                             const EndpointsByService& endpoints) {
  RunSetting setting{&operation.inventory(), &manifest, Version(running.version),
                     running.release_digest};
  GenerationRequestInput input = setting.inputFor({manifest.service, running.index}, endpoints,
                                                  running.generation, running.ports);
  std::optional<Inventory> then;
  EndpointsByService its_own;
  // Hosts keep no spec for the oldest generations, which are rendered from today's.
  if (running.spec_digest == setting.digest()) {
    input.facts = running.facts;
  } else if (auto spec = fetchSpec(operation, manifest.service, running.spec_digest, {host})) {
    input.facts = running.facts;
    input.inventory = &then.emplace(withSpec(operation.inventory(), std::move(*spec)));
    CCTL_TRY(input.manifest, then->service(running.service));
    CCTL_TRY(its_own, endpointsFor(operation.registers, *input.manifest));
    for (auto& [service, list] : its_own)
      if (endpoints.contains(service)) list = endpoints.at(service);
    input.endpoints = &its_own;
  } else if (spec.error().code != Code::kNotFound) {
    return fail(spec.error());
  }
  CCTL_TRY(const HostConnection* connection, operation.fleet.await(host));
  CCTL_TRY(protocol::GenerationSpec fresh, renderGeneration(*connection, input));
  std::set<std::string> secrets(fresh.secrets.begin(), fresh.secrets.end());
  secrets.insert(running.secrets.begin(), running.secrets.end());
  fresh.secrets.assign(secrets.begin(), secrets.end());
  fresh.backup = running.backup;
  return fresh;
}

bool seesTheSame(const protocol::GenerationSpec& a, const protocol::GenerationSpec& b) {
  return a.config == b.config && a.argv == b.argv && a.env == b.env && a.check == b.check &&
         a.reload == b.reload && a.pre_start == b.pre_start;
}

}  // namespace cctl::ops
