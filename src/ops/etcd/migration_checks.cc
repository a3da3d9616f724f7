#include "ops/etcd/migration_checks.h"

#include "base/text.h"
#include "registry/seal.h"

namespace cctl::ops {
namespace {

std::optional<registry::Membership> newestOfCluster(const registry::Identities& hosts,
                                                    const std::string& cluster) {
  std::optional<registry::Membership> newest;
  for (const auto& [host, answer] : hosts) {
    if (!answer || !answer->membership || answer->membership->cluster != cluster) continue;
    if (!newest || answer->membership->epoch > newest->epoch) newest = answer->membership;
  }
  return newest;
}

// A member is lost if it has left the inventory, has a new disk, or serves a later incarnation. One
// that does not answer may return.
bool mayHaveQuorum(const registry::Identities& hosts, const registry::Membership& membership) {
  return registry::isQuorum(membership, [&](const registry::Member& member) {
    const auto found = hosts.find(registry::unsealedName(member.host));
    if (found == hosts.end()) return false;
    const Result<registry::AcceptorReply>& answer = found->second;
    if (!answer || answer->refusal != registry::Refusal::kNone) return true;
    return answer->acceptor == member.acceptor &&
           answer->epoch.incarnation <= membership.epoch.incarnation;
  });
}

bool mayOverwrite(const registry::AcceptorReply& reply, const registry::Identities& hosts,
                  const EtcdConfig& config) {
  const bool is_empty = reply.registers <= 1 && !reply.imported;  // `config` is no data
  if (!reply.membership) return is_empty;
  const registry::Membership& held = *reply.membership;
  if (held.cluster == config.target || (is_empty && registry::isUnopened(held))) return true;
  if (held.cluster != config.source) return false;
  // This host may have missed the seal, or a forced recovery may have reopened the source.
  const registry::Membership source = *newestOfCluster(hosts, config.source);
  return source.epoch.incarnation < config.incarnation &&
         (registry::isSealed(source) || !mayHaveQuorum(hosts, source));
}

}  // namespace

Result<void> checkEtcdIsFree(const EtcdConfig& config, const registry::Membership& source) {
  using State = EtcdConfig::State;
  const bool is_obsolete = config.state == State::kSealed && config.source == source.cluster;
  if (registry::isUnopened(source) || (is_obsolete && registry::isSealed(source)))
    return fail(Code::kRefused,
                "a migration to the built-in engine is incomplete; run 'clusterctl registry "
                "migrate --to builtin' first");
  if (config.state == State::kAbsent ||
      (config.state == State::kImporting && config.source == source.cluster) ||
      (config.state == State::kSealed && config.target == source.cluster))
    return {};
  return fail(Code::kRefused,
              "etcd holds another registry under this prefix, and the migration would overwrite "
              "it; choose an unused registry.prefix");
}

std::optional<registry::Membership> findMigrationTarget(const registry::Identities& hosts,
                                                        const EtcdConfig& config) {
  std::optional<registry::Membership> target = newestOfCluster(hosts, config.target);
  const bool is_abandoned =
      target && registry::isUnopened(*target) &&
      (target->epoch.incarnation <= config.incarnation || !mayHaveQuorum(hosts, *target));
  return is_abandoned ? std::nullopt : target;
}

Result<void> checkHostsAreFree(const registry::Identities& hosts,
                               const std::vector<std::string>& members, const EtcdConfig& config) {
  for (const std::string& host : members) {
    const Result<registry::AcceptorReply>& answer = hosts.at(host);
    if (!answer || answer->refusal != registry::Refusal::kNone)
      return fail(Code::kUnreachable, "the migration needs every host of registry.hosts: {}",
                  about(host, answer ? answer->why : answer.error().message));
    if (!mayOverwrite(*answer, hosts, config))
      return fail(Code::kRefused,
                  "{} holds another built-in registry, and the migration would overwrite it; check "
                  "registry.prefix, or name other hosts in registry.hosts. If that data is "
                  "obsolete, remove shim/acceptor under the host's root and restart its shim",
                  host);
  }
  return {};
}

}  // namespace cctl::ops
