#include "ops/rendering/renderings.h"

#include <algorithm>

#include "ops/artifacts/specs.h"
#include "ops/core/observe.h"
#include "ops/plan/dependent_plan.h"
#include "ops/rendering/render_context.h"
#include "protocol/generation_edits.h"
#include "protocol/needs.h"

namespace cctl::ops {

Result<protocol::GenerationSpec> renderAgain(Operation& operation, const Manifest& manifest,
                                             const HostName& host,
                                             const protocol::GenerationSpec& running,
                                             const EndpointsByService& endpoints,
                                             const std::vector<PeerInstance>* peers) {
  RunSetting setting{&operation.inventory(), &manifest, Version(running.version),
                     running.release_digest};
  GenerationRequestInput input = setting.inputFor({manifest.service, running.index}, endpoints,
                                                  running.generation, running.ports);
  std::optional<Inventory> then;
  EndpointsByService its_own;
  // Generations of the earliest builds have no spec on their hosts, so they are rendered from
  // today's manifest.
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
  CCTL_TRY(const MemberLists members,
           membersFor(operation, *input.inventory, *input.manifest, *input.endpoints));
  input.members = &members;
  input.peers = peers;
  if (running.backup && !running.backup->only_restores) input.known_backup = &*running.backup;
  CCTL_TRY(const HostConnection* connection, operation.fleet.await(host));
  CCTL_TRY(protocol::GenerationSpec fresh, renderGeneration(*connection, input));
  std::set<std::string> secrets(fresh.secrets.begin(), fresh.secrets.end());
  secrets.insert(running.secrets.begin(), running.secrets.end());
  fresh.secrets.assign(secrets.begin(), secrets.end());
  return protocol::withTextsOf(running, fresh);
}

Result<std::vector<Result<size_t>>> countChanges(Operation& operation, const Manifest& manifest,
                                                 const Placement& placement, const ServiceName& of,
                                                 const EndpointStages& stages) {
  CCTL_TRY(const EndpointsByService now, endpointsFor(operation.registers, manifest));
  return forEachOf<size_t>(operation.fleet, placement, [&](const Placed& one) -> Result<size_t> {
    Result<protocol::GenerationSpec> spec = generationOn(operation, one, 0);
    if (!spec && spec.error().code == Code::kNotFound) return 0;
    if (!spec) return fail(spec.error());
    EndpointsByService endpoints = now;
    size_t count = 0;
    std::vector<std::string> given = spec->needs_at_start.value_or(spec->needs);
    for (const std::vector<Endpoint>& stage : stages) {
      endpoints[of] = stage;
      CCTL_TRY(auto next, renderAgain(operation, manifest, one.host, *spec, endpoints));
      if (protocol::editBetween(*spec, next).takes > Takes::kUpdate &&
          (!restartsByDefault(manifest, of) ||
           protocol::gainsEndpoint(given, next.needs, of.str()))) {
        ++count;
        given = next.needs;
      }
      *spec = std::move(next);
    }
    return count;
  });
}

}  // namespace cctl::ops
