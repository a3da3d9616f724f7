#include "shim/container/bundle.h"

#include <algorithm>
#include <cctype>
#include <nlohmann/json.hpp>
#include <set>

#include "base/json.h"
#include "base/split.h"
#include "model/core/image_layout.h"
#include "shim/container/layout.h"

namespace cctl::shim {
namespace {

using CapabilitySet = std::set<std::string>;

CapabilitySet capabilitySetOf(const std::vector<std::string>& names) {
  CapabilitySet set;
  for (std::string name : names) {
    for (char& c : name) c = static_cast<char>(std::toupper(c));
    set.insert("CAP_" + name);
  }
  return set;
}

// Those that entry points expect of Docker, without net_raw and mknod.
CapabilitySet rootCapabilitiesOf(const ContainerOrder& order) {
  CapabilitySet set =
      capabilitySetOf({"audit_write", "chown", "dac_override", "fowner", "fsetid", "kill",
                       "net_bind_service", "setfcap", "setgid", "setpcap", "setuid", "sys_chroot"});
  set.merge(capabilitySetOf(order.capabilities));
  return set;
}

// A runtime ignores the profile's conditions, and would apply every rule.
bool seccompRuleApplies(const Json& rule, const CapabilitySet& capabilities) {
  const auto listed = [&](const char* side, const char* key) {
    return rule.value(side, Json::object()).value(key, std::set<std::string>());
  };
  const auto is_held = [&](const std::string& name) { return capabilities.contains(name); };
  const std::string architecture(kOwnArchitecture.name);
  const std::set<std::string> only_on = listed("includes", "arches");
  return (only_on.empty() || only_on.contains(architecture)) &&
         !listed("excludes", "arches").contains(architecture) &&
         std::ranges::all_of(listed("includes", "caps"), is_held) &&
         std::ranges::none_of(listed("excludes", "caps"), is_held);
}

// Only for the native architecture: each further one slows every start down.
Json seccompConfig(const CapabilitySet& capabilities) {
  const Json profile = Json::parse(seccompProfileText());
  const auto pick = [](const Json& from, std::initializer_list<const char*> keys) {
    Json picked;
    for (const char* key : keys)
      if (from.contains(key) && !from.at(key).empty()) picked[key] = from.at(key);
    return picked;
  };
  Json config = pick(profile, {"defaultAction", "defaultErrnoRet"});
  for (const Json& rule : profile.at("syscalls"))
    if (seccompRuleApplies(rule, capabilities))
      config["syscalls"].push_back(pick(rule, {"names", "action", "errnoRet", "args"}));
  return config;
}

Json processConfig(const ContainerOrder& order, const BundleFacts& facts) {
  std::map<std::string, std::string> env = order.env;
  env.emplace("HOME", facts.user.home);
  env.emplace("HOSTNAME", order.hostname);
  Json process{{"args", order.argv},
               {"cwd", order.workdir},
               {"terminal", facts.terminal},
               {"noNewPrivileges", !order.setuid}};
  for (const auto& [name, value] : env) process["env"].push_back(fmt::format("{}={}", name, value));
  process["user"] = {{"uid", facts.user.uid},
                     {"gid", facts.user.gid},
                     {"additionalGids", facts.user.groups},
                     {"umask", facts.umask}};
  process["rlimits"][0] = {
      {"type", "RLIMIT_NOFILE"}, {"soft", facts.files.rlim_cur}, {"hard", facts.files.rlim_max}};

  // With no_new_privs, a file's capabilities cannot exceed the permitted set. The kernel refuses
  // to execute a file that needs more than the bounding set, as the ping of many images does.
  Json& sets = process["capabilities"];
  CapabilitySet bounding = rootCapabilitiesOf(order);
  bounding.insert("CAP_NET_RAW");
  sets["bounding"] = bounding;
  if (facts.user.uid == 0)
    sets["effective"] = sets["permitted"] = rootCapabilitiesOf(order);
  else
    for (const char* name : {"effective", "permitted", "inheritable", "ambient"})
      sets[name] = capabilitySetOf(order.capabilities);
  return process;
}

// By destination, so that a mount follows the one that contains it.
Json mountsConfig(const ContainerOrder& order, const User& user) {
  std::map<std::string, Json> mounts;
  const auto add = [&](const std::string& at, const char* type, const std::string& source,
                       std::string_view options) {
    mounts[at] = {{"destination", at},
                  {"type", type},
                  {"source", source},
                  {"options", splitAt(options, ",")}};
  };
  add("/proc", "proc", "proc", "nosuid,noexec,nodev");
  add("/dev", "tmpfs", "tmpfs", "nosuid,mode=755,size=65536k");
  add("/dev/pts", "devpts", "devpts", "nosuid,noexec,newinstance,ptmxmode=0666,mode=0620,gid=5");
  add("/dev/shm", "tmpfs", "shm", "nosuid,noexec,nodev,mode=1777");
  add("/dev/mqueue", "mqueue", "mqueue", "nosuid,noexec,nodev");
  add("/sys", "sysfs", "sysfs", "nosuid,noexec,nodev,ro");
  add("/sys/fs/cgroup", "cgroup", "cgroup", "nosuid,noexec,nodev,ro");
  // Some runtimes prefer the mode of the image's directory, so the user must own it.
  for (const auto& [inside, size] : order.tmpfs)
    add(inside, "tmpfs", "tmpfs",
        fmt::format("nosuid,nodev,mode=1777,uid={},gid={},size={}", user.uid, user.gid,
                    size == 0 ? "50%" : std::to_string(size)));
  const std::vector<HostMount> generated{{layout::kHosts, "/etc/hosts"},
                                         {layout::kHostname, "/etc/hostname"},
                                         {layout::kResolvConf, "/etc/resolv.conf"}};
  for (const auto* binds : {&generated, &order.volumes, &order.mounts})
    for (const HostMount& bind : *binds)
      add(bind.inside, "bind", bind.host, bind.read_only ? "rbind,nodev,ro" : "rbind,nodev");
  Json list;
  for (auto& [at, mount] : mounts) list.push_back(std::move(mount));
  return list;
}

Json linuxConfig(const ContainerOrder& order) {
  Json config{{"cgroupsPath", order.cgroup_path},
              {"seccomp", seccompConfig(rootCapabilitiesOf(order))}};
  if (!order.cpus.empty()) config["resources"]["cpu"]["cpus"] = order.cpus;
  for (const char* type : {"pid", "ipc", "uts", "mount", "cgroup"})
    config["namespaces"].push_back({{"type", type}});
  if (order.private_network)
    config["namespaces"].push_back({{"type", "network"}, {"path", layout::kInnerNetwork}});
  config["maskedPaths"] = {
      "/proc/acpi",          "/proc/kcore",       "/proc/keys",
      "/proc/latency_stats", "/proc/sched_debug", "/proc/scsi",
      "/proc/timer_list",    "/sys/firmware",     "/sys/devices/virtual/powercap"};
  config["readonlyPaths"] = {"/proc/asound", "/proc/bus", "/proc/fs",
                             "/proc/irq",    "/proc/sys", "/proc/sysrq-trigger"};
  return config;
}

}  // namespace

std::string runtimeConfig(const ContainerOrder& order, const BundleFacts& facts) {
  // The runtime and the network start side by side, but the program must not run before both have.
  Json hooks = Json::object();
  if (order.private_network)
    hooks["createRuntime"][0] = {
        {"path", "/bin/sh"},
        {"args", {"sh", "-c", fmt::format("read line <{}", layout::kNetworkGate)}}};
  return dumpJson({{"ociVersion", "1.0.2"},
                   {"hooks", hooks},
                   {"hostname", order.hostname},
                   {"root", {{"path", layout::kRootfs}, {"readonly", order.read_only}}},
                   {"process", processConfig(order, facts)},
                   {"mounts", mountsConfig(order, facts.user)},
                   {"linux", linuxConfig(order)}});
}

}  // namespace cctl::shim
