// Everything the inventory directory says, checked.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "model/config/consul.h"
#include "model/config/ingress.h"
#include "model/config/manifest.h"
#include "model/config/master_settings.h"
#include "model/config/team.h"
#include "model/core/names.h"
#include "model/core/problem.h"
#include "model/core/sign_off.h"
#include "model/core/view.h"

namespace cctl {

enum class Become { kNone, kSudo };
enum class SshEngine { kAuto, kBuiltin, kOpenssh };

// Nothing set: as ~/.ssh/config and ssh's defaults say. Paths are as a shell at the inventory's
// reader would take them: relative ones were joined to the directory of cluster.yaml, a leading
// "~/" is left for the reader to expand.
struct SshSettings {
  std::optional<std::string> user;
  std::optional<uint16_t> port;
  std::optional<std::string> identity_file;
  std::optional<std::string> known_hosts;
  std::optional<std::string> config_file;  // in place of ~/.ssh/config
  std::optional<std::string> proxy_jump;   // [user@]host[:port][,…], or "none"
  std::optional<Millis> connect_timeout;
  std::optional<Become> become;
  std::optional<SshEngine> engine;

  // Each setting of `over` that is set wins.
  SshSettings mergedWith(const SshSettings& over) const;
  friend bool operator==(const SshSettings&, const SshSettings&) = default;
};

struct PortRange {
  uint16_t first = 21000;
  uint16_t last = 29999;

  bool contains(uint16_t port) const { return port >= first && port <= last; }
  size_t size() const { return static_cast<size_t>(last - first) + 1; }
  friend bool operator==(const PortRange&, const PortRange&) = default;
};

struct Host {
  HostName name;
  std::string address;                   // what SSH connects to: a name or an IP
  std::optional<std::string> advertise;  // an IP
  SshSettings ssh;                       // the host's over the cluster's
  std::map<std::string, std::string> labels;
  Vars vars;
  std::set<std::string> groups;  // those it is in
  Location where;

  // `advertise`, else `address` when that is IPv4, else what bootstrap saw (nullopt here).
  std::optional<std::string> publishedAddress() const;
  // {{host.address}} as far as the inventory says: that, or else the name in `address`.
  std::string knownAddress() const { return publishedAddress().value_or(address); }
};

enum class AlertOn { kCrash, kCrashLoop, kUnhealthy, kRefused };

// A program that every host's shim runs, as itself, when one of these happens.
struct Alert {
  std::vector<AlertOn> on;             // never empty
  std::vector<std::string> host_exec;  // an absolute path first
};

enum class RegistryEngine { kBuiltin, kEtcd };

// Paths are resolved like those of SshSettings; an empty one is not set.
struct EtcdSettings {
  std::vector<std::string> endpoints;  // "http[s]://HOST[:PORT]", without a path; never empty
  std::string prefix;                  // ends with '/'; by default "/clusterctl/CLUSTER/"
  std::string ca_file;
  std::string cert_file;  // set together with key_file
  std::string key_file;
  std::string user;  // set together with password
  std::optional<SecretSource> password;
};

struct Template {
  std::string name;  // file name in templates/
  std::string text;
  Location where;
};

// A manifest with `processes`. They are ordinary services that share one release.
struct Application {
  std::vector<ServiceName> processes;  // in the order of their rollout; never empty
  Node source;                         // with its overrides merged
};

// See pinned_inputs.h.
using PinnedInputs = std::map<std::string, std::optional<std::string>>;

// The deployed spec of a team's service; see team_inventory.h.
struct StandIn {
  std::string digest;
  ServiceName application;  // empty unless it was deployed as a process
  Manifest manifest;
  std::map<std::string, Template> templates;
};
using StandIns = std::map<ServiceName, std::shared_ptr<const StandIn>>;

struct Inventory {
  std::string directory;  // as the user named it
  std::string digest;     // sha256 over the files it was read from; empty: made by hand
  // `directory`, then the directories that it extends, nearest first.
  std::vector<std::string> directories;
  // The paths of cluster files, manifests and templates that were read, sorted.
  std::vector<std::string> files;
  Node source;  // cluster.yaml merged over the files it extends, without `extends` and `overrides`
  std::string cluster;
  std::string root = "/opt/clusterctl";  // absolute, or "~/…" for the login's home on the host
  std::string releases;                  // joined to the directory of cluster.yaml
  size_t keep_releases = 10;             // 0: deploys prune nothing
  bool sets_keep_releases = false;
  bool require_committed = false;
  bool chains_transfers = true;  // false with `transfers: direct`
  std::string bundle;  // the digest of the masters' bundle, if it was unpacked from one
  std::map<ServiceName, PinnedInputs> pinned;  // of that bundle, by service or application
  SshSettings ssh;
  std::vector<HostName> registry_hosts;  // 1, 3, 5 or 7; has its default with etcd too
  // No `registry.hosts`: those found a new registry, and an existing one keeps its members.
  bool has_default_registry = false;
  RegistryEngine registry_engine = RegistryEngine::kBuiltin;
  std::optional<EtcdSettings> etcd;  // always set for kEtcd; may be set for kBuiltin, to migrate
  ServeSettings serve;
  std::optional<RepositorySettings> backups;
  std::optional<IngressSettings> ingress;  // if it is set, `services` has kIngressService
  std::optional<ConsulSettings> consul;    // and kConsulService for this one
  PortRange ports;
  SignOff sign_off;
  std::vector<Alert> alerts;               // in the order of the file
  std::vector<View> views;                 // the same
  std::vector<LeaderAlert> leader_alerts;  // the same
  std::map<HostName, Host> hosts;
  std::vector<HostName> host_order;  // as in the file
  std::map<std::string, std::vector<HostName>> groups;
  std::map<std::string, Vars> group_vars;
  Vars vars;
  // Names of variables, of any place, whose values nobody is to be shown.
  std::map<std::string, Location> secrets;
  SecretSources secret_sources;  // for {{secret.NAME}} in every service and in webhook URLs
  std::optional<SecretSource> secrets_from;  // has the secrets that no `secrets` defines
  std::map<ServiceName, Manifest> services;  // with the processes of applications
  std::map<ServiceName, Application> applications;
  std::map<std::string, Template> templates;
  bool is_partial = false;  // it lacks the services whose manifests have errors
  std::vector<Problem> warnings;  // those of `validate`
  std::map<std::string, Team> teams;
  std::string team;    // set in a team's own inventory, which has no hosts
  StandIns stand_ins;  // `services` has them too, unless a team has sent newer manifests
  std::shared_ptr<const Inventory> written;  // set once stand-ins were added

  // Without the services of teams.
  const Inventory& asWritten() const { return written ? *written : *this; }
  // The team to which cluster.yaml gives the name of a service or an application, or null.
  const Team* teamOf(const ServiceName& name) const;
  // Whether the manifest's templates see this variable of the cluster, a group or a host.
  bool showsVariable(const Manifest& manifest, const std::string& name) const;

  // Where views are written: any, or those that show this service. The ingress counts as a view of
  // each service that has a route.
  std::set<HostName> hostsWithViews(const ServiceName* of = nullptr) const;
  bool isIngress(const ServiceName& name) const { return ingress && name.str() == kIngressService; }
  bool isConsulAgent(const ServiceName& name) const {
    return consul && name.str() == kConsulService;
  }
  // Its manifest comes from cluster.yaml, and has no file.
  bool isGenerated(const ServiceName& name) const { return isIngress(name) || isConsulAgent(name); }
  const Host* findHost(const HostName& name) const;
  const Manifest* findService(const ServiceName& name) const;
  // The same with an error that names the nearest: kBadInput.
  [[nodiscard]] Result<const Host*> host(std::string_view name) const;
  [[nodiscard]] Result<const Manifest*> service(std::string_view name) const;

  // These take a service or an application.
  bool hasService(const ServiceName& name) const;
  std::vector<ServiceName> processesOf(const ServiceName& name) const;  // a service is its own
  [[nodiscard]] Result<std::vector<ServiceName>> processes(std::string_view name) const;
  // The application of a process; otherwise `name`. The release store uses this name.
  ServiceName applicationOf(const ServiceName& name) const;
  // Its `user`, with the account's name in place of `auto`.
  std::string userOf(const Manifest& manifest) const;
  // The application after which the account of `user: auto` is named.
  ServiceName accountOwnerOf(const Manifest& manifest) const;
};

// The hosts that a --limit or a HOSTS argument means: a comma list of host names, node sets, group
// names and "all"; parts with a leading '!' take away (from all hosts when nothing is added). In
// the order of the inventory. kUsage for an unknown name, with the nearest, and when none is left.
[[nodiscard]] Result<std::vector<HostName>> selectHosts(const Inventory& inventory,
                                                        std::string_view expression);

bool isIpAddress(std::string_view text);  // IPv4 or IPv6 in numbers
// In the one form of several that inet_ntop(3) writes, and so all who are asked for it.
std::optional<std::string> readIpAddress(std::string_view text);

}  // namespace cctl
