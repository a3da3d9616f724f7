#include "ops/rendering/container_network.h"

#include "ops/fleet/shim_client.h"
#include "protocol/containers.h"
#include "protocol/instances.h"

namespace cctl::ops {

Result<void> chooseOutbound(Operation& operation, const HostConnection& host, bool has_registry,
                            protocol::GenerationSpec& spec) {
  if (!spec.container || spec.container->host_network ||
      spec.container->outbound != Outbound::kDefault)
    return {};
  const ServiceName service(spec.service);
  if (has_registry) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
    spec.container->prefers_nat = prefersNat(desired);
    return {};
  }
  const auto current = host.shim->call<protocol::GenerationSpec>(
      protocol::GenerationRequest{operation.ref({service, spec.index})},
      Deadline::in(kRequestTimeout), operation.cancel);
  spec.container->prefers_nat = current && current->container && current->container->prefers_nat;
  return {};
}

Result<void> prepareOutbound(const Operation& operation, const HostConnection& host,
                             const protocol::GenerationSpec& spec) {
  if (!spec.container || !protocol::wantsNat(*spec.container) || host.bare) return {};
  CCTL_TRY(const auto reply,
           host.shim->call<protocol::NatReply>(protocol::NatRequest{},
                                               Deadline::in(kRequestTimeout), operation.cancel));
  const std::string& name = host.name.str();
  if (!reply.changes.empty())
    operation.events.phase(fmt::format("{}: its firewall was set up: {}", name, reply.changes));
  for (const std::string& warning : reply.warnings) operation.warnOnce(name, warning);
  if (reply.problem.empty()) return {};
  if (spec.container->outbound == Outbound::kNat)
    return fail(Code::kFailed, "{} cannot run `network: nat`: {}", name, reply.problem);
  operation.warnOnce(name,
                     "containers fall back to pasta, which has limits, because " + reply.problem);
  return {};
}

}  // namespace cctl::ops
