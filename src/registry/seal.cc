#include "registry/seal.h"

#include <string_view>

namespace cctl::registry {
namespace {

// Older versions print it as part of the members' names.
constexpr std::string_view kSealSuffix = " (sealed: moved to etcd)";

}  // namespace

std::string sealedName(const std::string& host) { return unsealedName(host).append(kSealSuffix); }

std::string unsealedName(const std::string& host) {
  return host.ends_with(kSealSuffix) ? host.substr(0, host.size() - kSealSuffix.size()) : host;
}

bool isSealed(const Membership& membership) {
  const std::vector<Member>& members = membership.now.members;
  return !members.empty() && members.front().host.ends_with(kSealSuffix);
}

bool isUnopened(const Membership& membership) {
  return isSealed(membership) && membership.epoch.number == 1;
}

Result<void> refuseSealed(const Membership& membership) {
  if (!isSealed(membership)) return {};
  return fail(Code::kBadInput,
              "the built-in registry is sealed, because its data is in etcd; set "
              "`registry.engine: etcd` in cluster.yaml. If 'clusterctl registry migrate' was "
              "interrupted, run it again");
}

void UnsealingLinks::send(const std::string& host, const AcceptorRequest& request,
                          OnReply on_reply) {
  if (last_ && request.epoch > *last_)
    return on_reply(fail(Code::kConflict, "{}: another command has completed this migration",
                         unsealedName(host)));
  links_.send(unsealedName(host), request, std::move(on_reply));
}

}  // namespace cctl::registry
