#include "shim/prepare/container_plan.h"

#include <unistd.h>

#include <algorithm>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/port_scope.h"
#include "model/render/links.h"
#include "protocol/containers.h"
#include "protocol/generation_spec.h"
#include "shim/container/init_process.h"
#include "shim/container/layer_files.h"
#include "shim/container/layer_note.h"
#include "shim/container/link_address.h"
#include "shim/container/name_files.h"
#include "shim/container/network.h"
#include "shim/container/network_trial.h"
#include "shim/container/order.h"
#include "shim/decide/guest_rules.h"
#include "shim/host.h"
#include "shim/image/image_mount.h"
#include "shim/nat/host_setup.h"
#include "shim/os/addresses.h"
#include "shim/os/proc.h"
#include "shim/os/programs.h"
#include "shim/prepare/host_plans.h"
#include "shim/releases/image_root.h"

namespace cctl::shim {
namespace {

Result<std::string> hostProgram(std::initializer_list<const char*> names, const char* package) {
  for (const char* name : names)
    if (std::string path = findProgram(name, kDefaultSearchPath, isExecutableFile); !path.empty())
      return path;
  return fail(Code::kFailed, "this host has no {}; install the package {}", *names.begin(),
              package);
}

// `cgroup` is empty for a container that is no instance.
Result<ContainerOrder> orderOnHost(const Host& host, const std::string& cgroup) {
  if (::geteuid() != 0)
    return fail(Code::kRefused,
                "an image needs a shim that runs as root; bootstrap the host with `become: sudo`");
  if (!exists("/sys/fs/cgroup/cgroup.procs") && !exists("/sys/fs/cgroup/devices"))
    return fail(Code::kFailed, "an image needs control groups; mount them at /sys/fs/cgroup");
  ContainerOrder order;
  CCTL_TRY(order.runtime, hostProgram({"runc", "crun"}, "runc"));
  order.root = host.root;
  order.cgroup = cgroup.empty() ? "command-" + randomHex(8) : cgroup;
  order.cgroup_path = host.cgroups.runtimePath(order.cgroup);
  if (host.on_container) host.on_container();
  return order;
}

Result<void> addPrivateNetwork(const ContainerSettings& settings, ContainerOrder& order) {
  order.private_network = true;
  order.wants_nat = protocol::wantsNat(settings);
  if (settings.outbound == Outbound::kNat) return {};
  const Result<std::string> pasta = hostProgram({"pasta"}, "passt");
  if (!pasta && !order.wants_nat) return fail(pasta.error());
  order.pasta = pasta.value_or("");
  return {};
}

Result<void> addInit(ContainerOrder& order) {
  CCTL_TRY(const std::string init, hostProgram({"catatonit"}, "catatonit"));
  order.mounts.push_back({init, kInitInside, true});
  order.argv.insert(order.argv.begin(), {kInitInside, "--"});
  return {};
}

// The container's host name. It is the same on every host, because some programs name their data
// after it.
std::string containerHostname(const protocol::GenerationSpec& spec) {
  if (!spec.container->hostname.empty()) return spec.container->hostname;
  std::string name = fmt::format("{:.56}-{}", spec.service, spec.index);
  std::ranges::replace(name, '_', '-');
  return name;
}

// The address at which a container reaches its host: the published one, on which published ports
// listen. An entry of the host's /etc/hosts takes precedence.
std::string hostAddressFor(const Host& host, const ContainerSettings& settings) {
  if (readFile("/etc/hosts").value_or("").contains(kNameOfHost)) return "";
  std::vector<std::string> own = localAddresses();
  std::erase_if(own, [](const std::string& one) { return one.contains(':'); });
  for (const std::string& preferred : {settings.address, host.identity.advertise})
    if (std::ranges::count(own, preferred) > 0) return preferred;
  return own.empty() ? "" : own.front();
}

void addContainerFiles(const protocol::GenerationSpec& spec, const std::string& files_dir,
                       ContainerOrder& order) {
  order.image_root = imageTreeOf(paths::releaseDir(order.root, spec.service, spec.version));
  order.conf_dir = files_dir.empty() ? paths::confDir(order.root, spec.service, spec.index,
                                                      static_cast<uint64_t>(spec.generation))
                                     : paths::join(files_dir, "conf");
  order.read_only = spec.container->read_only;
  order.tmpfs = spec.container->tmpfs;
  order.mounts = spec.container->mounts;
  order.mounts.push_back({order.conf_dir, order.conf_dir, true});
  for (const auto& [path, inside] : spec.container->config_mounts)
    order.mounts.push_back({paths::join(order.conf_dir, path), inside, true});
  for (const auto& [name, inside] : spec.container->volumes)
    order.volumes.push_back({paths::join(usedDataDir(order.root, spec), name), inside});
}

std::vector<PublishedPort> publishedPortsOf(const protocol::GenerationSpec& spec) {
  const ContainerSettings& settings = *spec.container;
  std::vector<PublishedPort> ports;
  for (const auto& [name, inside] : settings.inside_ports) {
    const bool udp = std::ranges::count(spec.udp_ports, name) > 0;
    const PortScope scope = scopeOfPort(settings, name);
    const bool is_on_all = scope == PortScope::kAllAddresses;
    ports.push_back({is_on_all ? kAnyIpv4 : kLinkHost, spec.ports.at(name), inside, udp});
    const std::string second = is_on_all ? kAnyIpv6 : settings.address;
    if (scope != PortScope::kLoopback && !second.empty() && second != kLinkHost)
      ports.push_back({second, spec.ports.at(name), inside, udp});
  }
  return ports;
}

// Links to different ports of one target share an address, so that one name leads to them all.
std::vector<ContainerLink> containerLinksOf(const protocol::GenerationSpec& spec) {
  std::map<std::string, const protocol::Link*> owners;  // by address
  std::set<std::pair<std::string, int>> bound;
  const auto claim = [&](const std::string& address, const protocol::Link& link) {
    const protocol::Link& owner = *owners.try_emplace(address, &link).first->second;
    return owner.target == link.target && owner.instance == link.instance &&
           bound.emplace(address, link.programPort()).second;
  };
  auto aliases = spec.container->link_aliases;
  std::vector<ContainerLink> links;
  for (const protocol::Link& link : spec.links) {
    std::string address = linkAddress(link.target, link.instance);
    for (int attempt = 1; !claim(address, link); ++attempt)
      address = linkAddress(link.target, link.instance, attempt);
    aliases[link.name].push_back(link.name);
    links.push_back({aliases[link.name], address, link.programPort(), link.local_port});
  }
  return links;
}

// `marks` are the variables by which the shim knows the holder.
std::map<std::string, std::string> containerEnvironment(const protocol::GenerationSpec& spec,
                                                        const ImageConfig& image,
                                                        std::map<std::string, std::string> marks) {
  marks[std::string(kMainPid)] = "1";
  marks.insert(spec.env.begin(), spec.env.end());
  marks.insert(image.env.begin(), image.env.end());
  marks.insert({{"PATH", kDefaultSearchPath}, {"PYTHONUNBUFFERED", "1"}});
  marks.erase("CLUSTERCTL_NAMING");  // hidden, because its directory also has the control socket
  return marks;
}

Launch asHolder(Launch launch, const ContainerOrder& order) {
  launch.path = kOwnExecutable;
  launch.argv = {"clusterctl-container", "hold", order.hostname};
  launch.container_order = encodeContainerOrder(order);
  return launch;
}

}  // namespace

Result<ImageConfig> imageOf(const Host& host, const protocol::GenerationSpec& spec) {
  const ReleaseManifest* release = host.store.find(spec.service, spec.version);
  if (release == nullptr)
    return fail(Code::kNotFound, "{} {} is not installed on this host", spec.service, spec.version);
  CCTL_TRY(ImageConfig image, readInstalledConfig(*release, host.store.dirOf(*release)));
  CCTL_CHECK(checkImageUse(image, *spec.container, !spec.argv.empty()));
  return image;
}

Result<protocol::GenerationSpec> withImageDefaults(const Host& host,
                                                   protocol::GenerationSpec spec) {
  CCTL_TRY(const ImageConfig image, imageOf(host, spec));
  if (spec.container->default_start_timeout)
    spec.start_timeout = std::max(spec.start_timeout, image.check_periods.startTimeout());
  return spec;
}

Result<Launch> planContainer(const Host& host, const protocol::GenerationSpec& spec,
                             const Invocation& invocation) {
  const ContainerSettings& settings = *spec.container;
  Launch launch = planHolder(spec, invocation, host.root, host.identity.host);
  CCTL_TRY(ContainerOrder order, orderOnHost(host, launch.cgroup));
  if (spec.confined && rulesOf(invocation.purpose).place == Place::kBeside) {
    launch.cgroup = order.cgroup;
    launch.cgroup_limits = {spec.limit_memory, spec.limit_cpu};
  }
  // A process that joins a cpuset loses the affinity that it has inherited.
  if (!spec.scheduling.cpus.empty() && (exists("/sys/fs/cgroup/cpuset.cpus.effective") ||
                                        exists("/sys/fs/cgroup/cpuset/cpuset.cpus")))
    order.cpus = fmt::format("{}", fmt::join(spec.scheduling.cpus, ","));
  order.hostname = containerHostname(spec);
  order.argv = invocation.argv;
  if (rulesOf(invocation.purpose).place == Place::kInside) {
    if (invocation.main_pid == 0) return fail(Code::kFailed, "the container does not run");
    order.inside_of = invocation.main_pid;
    order.is_dump = invocation.purpose == Purpose::kDump && invocation.argv == spec.backup->dump;
    return asHolder(launch, order);
  }

  CCTL_TRY(const ImageConfig image, imageOf(host, spec));
  order.env = containerEnvironment(spec, image, launch.env);
  const std::string& account = spec.application.empty() ? spec.service : spec.application;
  order.user = spec.user.empty() ? image.user : containerUser(spec.user, account);
  order.user_owns_volumes = !spec.user.empty();
  if (spec.user == kAutoUser) {
    order.account_name = account;
    order.image_user = image.user;
    // With mounts, the container gets none of the image's groups, because an image must not choose
    // the IDs with which it opens the host's files.
    order.inherits_groups = settings.mounts.empty();
  }
  order.setuid = settings.setuid;
  order.workdir = spec.workdir.empty() ? image.workdir : spec.workdir;
  order.capabilities = spec.capabilities;
  addContainerFiles(spec, invocation.files_dir, order);
  if (rulesOf(invocation.purpose).place == Place::kInstance)
    for (HostMount& one : adoptedVolumesOf(host.root, spec))
      order.volumes.push_back(std::move(one));
  if (!settings.host_network) CCTL_CHECK(addPrivateNetwork(settings, order));
  order.service = spec.service;
  if (!settings.discards_data)
    order.layer_note = encodeLayerNote(layerNoteOf(
        spec, host.loop.clock().wall(), rulesOf(invocation.purpose).place != Place::kInstance));
  order.aliases = settings.aliases;
  order.host_address = hostAddressFor(host, settings);
  order.links = containerLinksOf(spec);
  order.own_addresses = {linkAddress(spec.service, std::nullopt),
                         linkAddress(spec.service, spec.index)};
  if (invocation.purpose == Purpose::kProgram || invocation.purpose == Purpose::kJob ||
      invocation.is_task) {
    order.argv = containerCommand(image, settings, invocation.argv);
    order.ports = publishedPortsOf(spec);
    order.filter = portFilterOf(host.root, spec);
  }
  if (settings.init) CCTL_CHECK(addInit(order));
  order.has_shim_init = settings.auto_init &&
                        !bringsOwnInit(*host.store.find(spec.service, spec.version), order.argv);
  if (const ReleaseManifest* previous = host.store.find(spec.service, settings.assets_version);
      previous != nullptr && previous->isImage() && invocation.purpose == Purpose::kProgram) {
    order.assets = settings.assets;
    order.assets_release = host.store.dirOf(*previous);
  }
  return asHolder(launch, order);
}

Result<Launch> planContainerTrial(const Host& host,
                                  const protocol::ContainerTrialRequest& request) {
  CCTL_TRY(ContainerOrder order, orderOnHost(host, ""));
  if (request.private_network) {
    // A trial changes no firewall rule. So it uses NAT only if that is set up already.
    const std::optional<NatState> nat = readNatState();
    order.private_network = true;
    order.wants_nat = nat && nat->problem.empty();
    order.pasta = hostProgram({"pasta"}, "passt").value_or("");
    if (order.pasta.empty()) CCTL_CHECK(hostProgram({"nft"}, "nftables"));
  }
  order.hostname = kTrialHostname;
  order.mounts = {{paths::shimCurrent(host.root), "/shim", true}};
  order.argv = {"/shim", request.private_network ? "try-network" : "self-check"};
  if (!request.peer_address.empty() && (order.wants_nat || !order.pasta.empty()))
    order.argv.insert(order.argv.end(), {"--address", request.peer_address, "--port",
                                         std::to_string(request.peer_port)});
  if (request.init) CCTL_CHECK(addInit(order));
  Launch launch;
  launch.purpose = Purpose::kCheck;
  return asHolder(launch, order);
}

}  // namespace cctl::shim
