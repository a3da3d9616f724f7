#include "shim/supervise/requests.h"

#include "model/core/names.h"
#include "registry/membership.h"
#include "shim/decide/reports.h"

namespace cctl::shim {

uint64_t newestIncarnation(const Platform& platform) {
  uint64_t highest = platform.names_revision();
  for (const auto& [service, token] : platform.storage.state().tokens)
    highest = std::max(highest, token);
  return registry::incarnationOf(highest);
}

Result<void> checkToken(const Platform& platform, const std::string& service,
                        const protocol::Caller& caller) {
  if (caller.token == 0) return {};  // an operator may act without a lock
  if (registry::incarnationOf(caller.token) < newestIncarnation(platform))
    return fail(Code::kBadInput,
                "{}: {} obeys a newer registry than the one that this order comes of, which was "
                "given up by 'registry recover': registry.hosts in cluster.yaml must name the "
                "members of today",
                service, platform.host);
  uint64_t& highest = platform.storage.state().tokens[service];
  if (caller.token < highest)
    return fail(Code::kLocked,
                "{}: this order's lock (token {}) was taken over by another operation (token {})",
                service, caller.token, highest);
  if (caller.token > highest) {
    highest = caller.token;
    platform.storage.touch();
  }
  return {};
}

void journalRequest(Storage& storage, const GenerationId& id, const protocol::Caller& caller,
                    std::string text) {
  storage.journal(eventAbout(id, protocol::EventKind::kOrder, std::move(text), caller));
}

std::unexpected<Error> refuseStart(Storage& storage, const protocol::InstanceRef& ref,
                                   const protocol::Caller& caller, const Error& why) {
  if (parseInstanceId(instanceName(ref)))
    storage.journal(
        eventAbout({ref}, protocol::EventKind::kRefused, "not started: " + why.message, caller));
  return fail(why);
}

}  // namespace cctl::shim
