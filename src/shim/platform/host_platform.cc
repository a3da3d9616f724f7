#include "shim/platform/host_platform.h"

#include <random>

#include "model/core/start_bound.h"
#include "shim/backup/host_tools.h"
#include "shim/os/proc.h"
#include "shim/platform/bound_addresses.h"
#include "shim/platform/host_driver.h"
#include "shim/platform/host_storage.h"

namespace cctl::shim {
namespace {

TurnSituation turnSituationOn(const Host& host, const std::string& service) {
  if (!host.endpoints_for_turns) return {};
  std::vector<Endpoint> endpoints = host.endpoints_for_turns(service);
  if (endpoints.empty()) return {};
  const HostFigures figures = hostFigures(host.root);
  return {.endpoints = std::move(endpoints),
          .is_host_short_of_memory = figures.memory_available < figures.memory_total / 10};
}

bool isDrainedOn(const Host& host, const protocol::GenerationSpec& spec) {
  if (!host.registered_endpoints) return false;
  const std::vector<Endpoint> all = host.registered_endpoints(spec.service);
  const Endpoint* own = findOwnEndpoint(spec, host.identity.host, all);
  return own != nullptr && own->state == EndpointState::kDraining;
}

}  // namespace

HostPlatform::HostPlatform(Host& host)
    : storage_(makeHostStorage(host)),
      driver_(makeHostDriver(host, *storage_)),
      backup_tools_(makeBackupTools(host)) {
  const auto on_state_change = [&host](const protocol::InstanceRef& ref) {
    if (host.on_state_change) host.on_state_change(ref);
  };
  platform_ = std::make_unique<Platform>(Platform{
      .loop = host.loop,
      .storage = *storage_,
      .driver = *driver_,
      .backup_tools = *backup_tools_,
      .sockets = host.sockets,
      .host = host.identity.host,
      .advertise = host.identity.advertise,
      .seed = std::random_device()(),
      .on_state_change = on_state_change,
      .names_revision = [&host] { return host.names_revision ? host.names_revision() : 0; },
      .blocked =
          [&host](const std::string& service) {
            return host.blocked ? host.blocked(service) : std::vector<protocol::BlockedEndpoint>();
          },
      .missing_disk = [&host](const auto& ref) { return host.storage.missingDisk(ref); },
      .add_address = BoundAddresses(),
      .layer_databases = [&host](const auto& spec) { return host.layer_databases(spec); },
      .root = host.root,
      .turn_situation = std::bind_front(turnSituationOn, std::cref(host)),
      .starts_at_once = startsAtOnce(hostFigures(host.root).cpus),
      .is_drained = std::bind_front(isDrainedOn, std::cref(host)),
      .registered_endpoints =
          [&host](const std::string& service) {
            return host.registered_endpoints ? host.registered_endpoints(service)
                                             : std::vector<Endpoint>();
          }});
  for (const InstanceRecord& instance : host.state.data().instances)
    host.storage.follow(instance.ref);
}

HostPlatform::~HostPlatform() = default;

}  // namespace cctl::shim
