// One generation of one instance: what runs, with which environment and files. Pure.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "model/config/commands.h"
#include "model/config/inventory.h"
#include "model/core/endpoint.h"
#include "model/render/member_lists.h"
#include "model/render/template.h"
#include "model/render/variables.h"

namespace cctl {

// All that a rendering depends on. `inventory` and `manifest` must outlive the call only.
struct RenderInput {
  const Inventory* inventory = nullptr;
  const Manifest* manifest = nullptr;
  HostName host;
  std::string host_address;  // the published address; empty: as the inventory says
  std::string root;          // absolute, as on the host
  int index = 0;
  Version version;
  uint64_t generation = 1;
  // Of the spec that is rendered; nullptr: those of the inventory.
  const std::map<std::string, Template>* templates = nullptr;
  std::map<std::string, uint16_t> ports;  // every port of the manifest; 0: not chosen yet, "(auto)"
  std::map<std::string, uint16_t> link_ports;  // the loopback port of each link; 0 as in `ports`
  std::map<ServiceName, std::vector<Endpoint>> endpoints;  // of every service in depends_on
  // Of an earlier rendering of the same spec (Rendered::facts): they hold instead of what the
  // inventory says by now. Empty: today's.
  std::string facts;
  std::vector<std::string> hidden;  // values in `facts` to mask, which the inventory may lack now
  // The values of neededSecrets() (secret_uses.h). Values in `facts` win.
  SecretValues secrets;
  // All placed instances, this one included; required if usesPeers(). Peers in `facts` win.
  std::vector<PeerInstance> peers;
  MemberLists members;  // of the services of membersUsedBy()
  // A generation skips pre_deploy and post_deploy, so that it stores no secret that only they use.
  DeployHooks deploy_hooks = DeployHooks::kSkip;
};

// The variables of a host's groups, and then its own. Later ones win.
std::vector<const Vars*> varsOfHost(const Inventory& inventory, const HostName& name);

// The names in scope of `run`, `env`, exec probes and templates (interface.md §1): cluster, root,
// host.{name,address,labels.*}, service, version, instance.{name,index}, port.*, release_dir,
// instance_dir, conf_dir, log_dir, data_dir, vars.* (cluster < group < host < service < `vars_for`;
// of several groups the last by name wins) and services.NAME, a list of {instance, index, host,
// address, port.*, version, first, last}; secret.*; peers and members.NAME (member_lists.h); and
// connect.NAME.{host,port}.
TemplateContext buildScope(const RenderInput& input);
// The same without `vars_for`, so its variables are those of every instance on the host. Hosts keep
// these for later renderings, which take `vars_for` from their spec.
TemplateContext buildSharedScope(const RenderInput& input);

// Every text of the service that is rendered: `run`, `env`, `workdir`, exec probes, hooks,
// `check`, `reload` and config templates.
std::vector<TemplateText> templateTexts(const Manifest& manifest,
                                        const std::map<std::string, Template>& templates,
                                        DeployHooks deploy_hooks = DeployHooks::kInclude);

// True if one of these texts names `peers`.
bool usesPeers(const Manifest& manifest, const std::map<std::string, Template>& templates);
// The dependencies that they name as `members.NAME`.
std::vector<ServiceName> membersUsedBy(const Manifest& manifest,
                                       const std::map<std::string, Template>& templates);

// The scalar variables that decide a section in any of the manifest's templates on this host.
// `input.facts` must be empty. kShared ignores `vars_for`, as buildSharedScope() does.
enum class VariableScope { kInstance, kShared };
std::vector<SectionVariable> sectionVariables(const RenderInput& input,
                                              VariableScope which = VariableScope::kInstance);

// The values of all variables that `secrets` names and that this host could use, sorted. Send a
// host only those that it has anyway.
std::vector<std::string> secretVariableValues(const Inventory& inventory, const Manifest& manifest,
                                              const HostName& host);

// Hosts on which a service's generations use the same variables, apart from `vars_for`.
struct VariableSet {
  std::set<HostName> hosts{};
  std::string facts{};                // for RenderInput::facts
  std::vector<std::string> hidden{};  // the values in them that must be masked
  bool operator==(const VariableSet&) const = default;
};
// For all hosts that `place` allows. Empty if the service uses no variable from outside its
// manifest.
std::vector<VariableSet> usedVariables(const Inventory& inventory, const Manifest& manifest);
// Null if there is none for this host.
const VariableSet* variablesOf(const std::vector<VariableSet>& all, const HostName& host);

struct RenderedFile {
  std::string path;  // below conf_dir
  mode_t mode = 0644;
  std::string content;
  friend bool operator==(const RenderedFile&, const RenderedFile&) = default;
};

struct Rendered {
  std::vector<std::string> argv;  // argv[0] as in the manifest: relative to the release, or not
  // The manifest's env and CLUSTERCTL_{SERVICE,INSTANCE,VERSION,HOST,NAMING}, PORT_<NAME> (upper
  // case, '-' as '_') and PORT when there is one port.
  std::map<std::string, std::string> env;
  std::vector<RenderedFile> files;      // sorted by path
  std::vector<std::string> ready_exec;  // of an exec probe; empty otherwise
  std::vector<std::string> live_exec;   // the same for liveness
  // The commands of hooks, `check` and `reload.run`; empty if the manifest has none.
  std::vector<std::string> pre_deploy, post_deploy, pre_start, pre_stop, check, reload;
  std::vector<std::string> dump, load;  // of `backup`
  std::string workdir;                  // absolute; empty: the shim's default
  // The values to mask: those of {{secret.NAME}}, and of the variables that `secrets` names, that
  // occur in this rendering or its facts.
  std::vector<std::string> secrets;
  // What the texts saw of the inventory beside the manifest, as JSON: {"host":…,"vars":…,
  // "secrets":[NAME…]}, of the variables only the values that they use (variables.h). If
  // the texts use them, also "secret":{NAME:VALUE} and "peers".
  std::string facts;
  friend bool operator==(const Rendered&, const Rendered&) = default;
};

// kBadInput with one line per problem.
[[nodiscard]] Result<Rendered> renderInstance(const RenderInput& input);

// sha256 over all that the service sees: two renderings are equal when their digests are.
std::string renderedDigest(const Rendered& rendered);

// A scope with made-up ports, addresses, endpoints, peers and secrets, for checking before anything
// is contacted. Its host is the one that a first deploy on empty hosts would give that instance.
RenderInput sampleInput(const Inventory& inventory, const Manifest& manifest, int index = 0);

}  // namespace cctl
