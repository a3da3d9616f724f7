#include "shim/launch/plan.h"

#include <algorithm>

#include "base/split.h"
#include "model/core/account_paths.h"
#include "protocol/generation_spec.h"
#include "shim/decide/guest_rules.h"
#include "shim/os/proc.h"
#include "shim/os/process_tag.h"
#include "shim/os/programs.h"

namespace cctl::shim {
namespace {

using protocol::GenerationSpec;
using Environment = std::map<std::string, std::string>;

// PORT_<NAME>: upper case, '-' becomes '_'.
std::string portVariable(const std::string& name) {
  std::string variable = "PORT_";
  for (const char c : name) {
    const bool plain = (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    if (c >= 'a' && c <= 'z')
      variable.push_back(static_cast<char>(c - 'a' + 'A'));
    else
      variable.push_back(plain ? c : '_');
  }
  return variable;
}

// The part of `name` that is inside the release; empty for a path of the host.
std::string insideRelease(const std::string& name, const std::string& release_dir) {
  if (name.front() != '/') return name;
  return name.starts_with(release_dir + "/") ? name.substr(release_dir.size() + 1) : std::string();
}

Result<void> useReleaseFile(const LaunchFacts& facts, const std::string& relative, Launch& launch) {
  const ReleaseManifest& release = *facts.release;
  const protocol::ReleaseFile* file = release.resolve(relative);
  if (!file)
    return fail(Code::kFailed, "{} {} has no file {}", release.service, release.version, relative);
  if (!file->executable)
    return fail(Code::kFailed, "{} of {} {} is not executable", relative, release.service,
                release.version);
  launch.path = paths::join(facts.release_dir, file->path);
  launch.argv.front() = paths::join(facts.release_dir, relative);
  launch.release_file = *file;
  return {};
}

Result<void> chooseProgram(const GenerationSpec& spec, const LaunchFacts& facts, Launch& launch) {
  const std::string name = launch.argv.front();
  const ReleaseManifest* release = facts.release;
  const auto use_host_file = [&](const std::string& path) -> Result<void> {
    launch.path = launch.argv.front() = path;
    return {};
  };
  std::string relative = insideRelease(name, facts.release_dir);
  if (relative.empty() && release) relative = insideRelease(name, facts.installed_dir);
  if (relative.empty()) return use_host_file(name);
  // By its path in the release, where a virtualenv's Python looks for pyvenv.cfg.
  if (release && release->leadsToHost(relative))
    return use_host_file(paths::join(facts.release_dir, relative));
  const bool is_bare = !name.contains('/');
  if (release && (!is_bare || release->resolve(relative)))
    return useReleaseFile(facts, relative, launch);
  if (!is_bare)
    return fail(Code::kFailed, "{} has no release, so {} must be an absolute path or a bare name",
                spec.service, name);
  const std::string& search_path = launch.env.at("PATH");
  if (const std::string found = findProgram(name, search_path, facts.is_executable); !found.empty())
    return use_host_file(found);
  if (!release) return fail(Code::kFailed, "this host has no {} in PATH ({})", name, search_path);
  return fail(Code::kFailed, "{} {} has no file {}, and this host has none in PATH ({})",
              spec.service, spec.version, name, search_path);
}

void addInstanceVariables(const GenerationSpec& spec, const std::string& root,
                          const std::string& host, Environment& env) {
  env["CLUSTERCTL_SERVICE"] = spec.service;
  env["CLUSTERCTL_INSTANCE"] = fmt::format("{}/{}", spec.service, spec.index);
  env["CLUSTERCTL_VERSION"] = spec.version;
  env["CLUSTERCTL_GENERATION"] = std::to_string(spec.generation);
  env["CLUSTERCTL_HOST"] = host;
  env["CLUSTERCTL_NAMING"] = paths::namingSocket(root);
}

Environment serviceEnvironment(const GenerationSpec& spec, const LaunchFacts& facts) {
  Environment env = baseEnvironment(facts.user);
  env["PYTHONUNBUFFERED"] = "1";         // or output reaches the log in blocks of 8 KiB
  env["PYTHONDONTWRITEBYTECODE"] = "1";  // it would be written into the release
  if (spec.has_home) {
    env["HOME"] = spec.data_of.empty()
                      ? paths::homeDir(facts.root, spec.service, spec.index)
                      : paths::join(usedDataDir(facts.root, spec), paths::kHomeName);
    env["TMPDIR"] = paths::accountTmpDir(facts.root, facts.user.uid);
  }
  if (facts.time_zone) env["TZ"] = *facts.time_zone;
  for (const auto& [name, port] : spec.ports) env[portVariable(name)] = std::to_string(port);
  if (spec.ports.size() == 1) env["PORT"] = std::to_string(spec.ports.begin()->second);
  for (const auto& [name, value] : spec.env) env[name] = value;
  addInstanceVariables(spec, facts.root, facts.host, env);
  env["NOTIFY_SOCKET"] = facts.notify_address;
  if (spec.live && spec.live->probe.kind == protocol::ProbeKind::kNotify)
    env["WATCHDOG_USEC"] = std::to_string(spec.live->interval.count() * 1000 * spec.live->failures);
  const auto library_path = spec.env.find("LD_LIBRARY_PATH");
  const bool is_turned_off = library_path != spec.env.end() && library_path->second.empty();
  if (facts.release && facts.release->hasDirectory("lib") && !is_turned_off) {
    std::string& libraries = env["LD_LIBRARY_PATH"];
    libraries = facts.release_dir + "/lib" + (libraries.empty() ? "" : ":") + libraries;
  }
  return env;
}

void applyLimits(const GenerationSpec& spec, Launch& launch) {
  launch.limits[kNofile] = spec.limit_nofile;
  launch.limits[kNproc] = spec.limit_nproc;
  launch.limits[kCore] = spec.limit_core;
  launch.limits[kMemlock] = spec.limit_memlock;
  launch.limits[kStack] = spec.limit_stack;
  // A check must not time out only because the program has a low priority.
  if (launch.purpose != Purpose::kProbe) launch.scheduling = spec.scheduling;
  launch.umask = static_cast<unsigned>(spec.umask.value_or(022)) & 0777;
}

void applyPurpose(const GenerationSpec& spec, const Invocation& invocation, const std::string& root,
                  Launch& launch) {
  const PurposeRules rules = rulesOf(invocation.purpose);
  if (rules.place == Place::kInstance) {
    const auto id = GenerationId::of(spec);
    launch.tag = tagOf(root, id);
    launch.cgroup = id.name();
    launch.cgroup_limits = {spec.limit_memory, spec.limit_cpu};
    launch.pid_variables.emplace_back(kMainPid);
  }
  if (rules.place == Place::kInside)
    launch.env[std::string(kMainPid)] = std::to_string(invocation.main_pid);
  if (rules.sockets && !spec.sockets.empty()) {  // see sd_listen_fds(3)
    launch.sockets = spec.sockets;
    launch.env["LISTEN_FDS"] = std::to_string(spec.sockets.size());
    launch.env["LISTEN_FDNAMES"] = fmt::format("{}", fmt::join(spec.sockets, ":"));
    launch.pid_variables.emplace_back("LISTEN_PID");
  }
  if (rules.lifetime == Lifetime::kKept) {  // no supervisor may take it for a generation
    for (const char* name : {"CLUSTERCTL_GENERATION", "NOTIFY_SOCKET", "WATCHDOG_USEC"})
      launch.env.erase(name);
    launch.env["CLUSTERCTL_RUN"] = invocation.run_id;
  }
  if (invocation.purpose == Purpose::kPreStart) launch.env["CLUSTERCTL_HOOK"] = "pre_start";
  if (invocation.purpose == Purpose::kPreStop) launch.env["CLUSTERCTL_HOOK"] = "pre_stop";
}

// `prefix` is "NAME=".
std::string valueIn(const std::vector<std::string>& environment, std::string_view prefix) {
  for (auto it = environment.rbegin(); it != environment.rend(); ++it)
    if (it->starts_with(prefix)) return it->substr(prefix.size());
  return {};
}

}  // namespace

Result<Launch> planLaunch(const GenerationSpec& spec, const Invocation& invocation,
                          const LaunchFacts& facts) {
  Launch launch;
  launch.purpose = invocation.purpose;
  launch.argv = invocation.argv;
  launch.env = serviceEnvironment(spec, facts);
  CCTL_CHECK(chooseProgram(spec, facts, launch));
  launch.cwd = workingDirectory(spec, facts.root, facts.release_dir);
  if (facts.changes_user) launch.user = facts.user;
  launch.capabilities = facts.capabilities;
  applyLimits(spec, launch);
  applyPurpose(spec, invocation, facts.root, launch);
  launch.no_new_privs =
      spec.confined || (spec.sandbox == Sandbox::kStrict && !spec.openings.setuid);
  if (spec.confined && launch.cgroup.empty()) {
    launch.cgroup = commandsCgroupOf({spec.service, spec.index});
    launch.cgroup_limits = {spec.limit_memory, spec.limit_cpu};
  }
  return launch;
}

std::string workingDirectory(const GenerationSpec& spec, const std::string& root,
                             const std::string& release_dir) {
  if (spec.workdir.empty()) return usedDataDir(root, spec);
  if (spec.workdir == ".") return release_dir;
  return spec.workdir.front() == '/' ? spec.workdir : paths::join(release_dir, spec.workdir);
}

Launch planHolder(const GenerationSpec& spec, const Invocation& invocation, const std::string& root,
                  const std::string& host) {
  Launch launch;
  launch.purpose = invocation.purpose;
  launch.is_holder = true;
  addInstanceVariables(spec, root, host, launch.env);
  applyLimits(spec, launch);
  applyPurpose(spec, invocation, root, launch);
  return launch;
}

std::string commandsCgroupOf(const protocol::InstanceRef& ref) {
  return fmt::format("{}/{}/commands", ref.service, ref.index);
}

Environment baseEnvironment(const User& user) {
  return {{"PATH", kDefaultSearchPath},
          {"HOME", user.home},
          {"USER", user.name},
          {"LOGNAME", user.name},
          {"LANG", "C.UTF-8"}};
}

uint64_t tagOf(const std::string& root, const GenerationId& id) {
  return makeProcessTag(paths::join(root, id.name()));
}

std::string nameByEnvironment(const std::vector<std::string>& environment,
                              const std::string& root) {
  const std::string instance = valueIn(environment, "CLUSTERCTL_INSTANCE=");
  const std::string generation = valueIn(environment, "CLUSTERCTL_GENERATION=");
  if (instance.empty() || generation.empty() ||
      valueIn(environment, "CLUSTERCTL_NAMING=") != paths::namingSocket(root))
    return {};
  return instance + "/" + generation;
}

bool marksPreStart(const std::vector<std::string>& environment) {
  return valueIn(environment, "CLUSTERCTL_HOOK=") == "pre_start";
}

}  // namespace cctl::shim
