#include "shim/prepare/host_plans.h"

#include <unistd.h>

#include <cstdlib>

#include "model/core/capabilities.h"
#include "protocol/generation_spec.h"
#include "shim/host.h"
#include "shim/os/programs.h"
#include "shim/prepare/container_plan.h"
#include "shim/prepare/host_share.h"
#include "shim/prepare/linked_release.h"
#include "shim/releases/generation_files.h"

namespace cctl::shim {

using protocol::GenerationSpec;

Result<Launch> planOnHost(const Host& host, const GenerationSpec& spec,
                          const Invocation& invocation) {
  if (spec.container) return planContainer(host, spec, invocation);
  LaunchFacts facts;
  facts.root = host.root;
  facts.host = host.identity.host;
  facts.notify_address = host.notify_address;
  if (const char* zone = std::getenv("TZ")) facts.time_zone = zone;
  if (!spec.no_release) {
    facts.release = host.store.find(spec.service, spec.version);
    if (!facts.release)
      return fail(Code::kNotFound, "{} {} is not installed on this host", spec.service,
                  spec.version);
    facts.installed_dir = host.store.dirOf(*facts.release);
  }
  facts.release_dir = effectiveReleaseDir(host.root, spec, invocation.files_dir);
  CCTL_TRY(facts.capabilities, capabilitiesOf(spec));
  CCTL_TRY(const std::optional<User> user, userOf(spec));
  facts.user = user ? *user : thisUser();
  facts.changes_user = user.has_value();
  facts.is_executable = isExecutableFile;
  CCTL_TRY(Launch launch, planLaunch(spec, invocation, facts));
  CCTL_CHECK(addHostShare(host.root, spec, facts.user, launch));
  return launch;
}

Result<uint64_t> capabilitiesOf(const GenerationSpec& spec) {
  uint64_t bits = 0;
  for (const std::string& name : spec.capabilities) {
    const auto number = capabilityNumber(name);
    if (!number) return fail(Code::kBadInput, "\"{}\" is not a capability", name);
    bits |= uint64_t{1} << *number;
  }
  if (bits != 0 && ::geteuid() != 0)
    return fail(Code::kRefused,
                "{} needs capabilities, but the shim of this host runs as {}: bootstrap it with "
                "`become: sudo`",
                spec.service, thisUser().name);
  return bits;
}

}  // namespace cctl::shim
