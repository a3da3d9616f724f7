// A generation as a shim needs it, rendered from the inventory against today's endpoints.
#pragma once

#include "model/config/spec.h"
#include "model/plan/plan.h"
#include "model/render/render.h"
#include "ops/core/operation.h"
#include "ops/state/target_record.h"
#include "protocol/backup_state.h"
#include "protocol/generation_spec.h"

namespace cctl::ops {

using EndpointsByService = std::map<ServiceName, std::vector<Endpoint>>;

// GenerationSpec::user of the service on this host.
std::string accountOn(const HostConnection& host, const Inventory& inventory,
                      const Manifest& manifest);

// The endpoints of all that the service depends on, from the registers, except drained ones.
[[nodiscard]] Result<EndpointsByService> endpointsFor(registry::Registers& registers,
                                                      const Manifest& manifest);

// Ports that these services have in the inventory, and not where they run: they come with the next
// change of the service, and have no number yet (0). Returns whose they are.
std::vector<ServiceName> addComingPorts(const Inventory& inventory, EndpointsByService& endpoints);

// As GenerationSpec::needs has them.
std::vector<std::string> needsOf(const EndpointsByService& endpoints);

// What templates use from outside the inventory. render_context.h collects it.
struct RenderContext {
  SecretValues secrets{};
  std::vector<PeerInstance> peers{};
  std::vector<VariableSet> variables{};  // as they were deployed; other hosts use the inventory's
  MemberLists members{};
};

struct GenerationRequestInput {
  const Inventory* inventory = nullptr;
  const Manifest* manifest = nullptr;
  InstanceId id;
  Version version;
  std::string release_digest;
  int generation = 0;
  std::map<std::string, int> ports;
  const EndpointsByService* endpoints = nullptr;
  std::string facts = {};                  // GenerationSpec::facts of what runs, to go on with them
  const RenderContext* context = nullptr;  // may be null if the templates or `facts` need none
  const std::vector<protocol::Link>* known_links = nullptr;  // see LinkSources::known
  const MemberLists* members = nullptr;                      // newer than those of `context`
  const std::vector<PeerInstance>* peers = nullptr;          // newer than those in `facts`
  const protocol::BackupSpec* known_backup = nullptr;        // of what runs, without a `context`
};

// What the new generations and the commands of one service are rendered from.
struct RunSetting {
  const Inventory* inventory = nullptr;
  const Manifest* manifest = nullptr;
  Version version{};
  std::string release_digest{};
  std::shared_ptr<const RenderContext> context{};
  std::shared_ptr<const void> owner{};  // of the two pointers, unless they are the caller's
  std::string values{};                 // see RolloutTarget

  std::string spec() const { return canonicalSpec(*inventory, *manifest, version); }
  std::string digest() const { return specDigest(*inventory, *manifest, version); }
  RolloutTarget target() const { return {version.str(), digest(), values}; }
  GenerationRequestInput inputFor(const InstanceId& id, const EndpointsByService& endpoints,
                                  int generation = 0,
                                  const std::map<std::string, int>& ports = {}) const {
    return {inventory,  manifest, id,         version, release_digest,
            generation, ports,    &endpoints, "",      context.get()};
  }
};

[[nodiscard]] Result<protocol::GenerationSpec> renderGeneration(
    const HostConnection& host, const GenerationRequestInput& input);

// A rendering for a command that runs beside the instance, if there is one.
struct OneOffRendering {
  protocol::GenerationSpec spec;
  std::vector<std::string> pre_deploy, post_deploy;  // only with DeployHooks::kInclude
};
// A port that `input.ports` lacks has its fixed number, or else one from the pool that is not
// reserved.
[[nodiscard]] Result<OneOffRendering> renderOneOff(const HostConnection& host,
                                                   GenerationRequestInput input, DeployHooks hooks);

// What would be rendered now with the number and ports of what runs.
[[nodiscard]] Result<protocol::GenerationSpec> renderToday(const HostConnection& host,
                                                           GenerationRequestInput input,
                                                           const protocol::GenerationSpec& running);

// Before anything of it is there: ports that its host chooses have no number.
[[nodiscard]] Result<protocol::GenerationSpec> renderFirst(const HostConnection& host,
                                                           GenerationRequestInput input);

// How what runs differs from what would be rendered now.
[[nodiscard]] Result<Difference> compareWithToday(const HostConnection& host,
                                                  const GenerationRequestInput& input,
                                                  const protocol::GenerationSpec& running);

}  // namespace cctl::ops
