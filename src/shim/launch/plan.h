// Decides how a process is started: its program, user, environment and limits. It does no I/O.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "shim/decide/generation_id.h"
#include "shim/decide/purpose.h"
#include "shim/os/cgroup.h"
#include "shim/os/spawn.h"
#include "shim/releases/release_manifest.h"

namespace cctl::shim {

inline constexpr char kOwnExecutable[] = "/proc/self/exe";

struct Launch {
  Purpose purpose = Purpose::kTool;
  std::string path;
  std::optional<protocol::ReleaseFile> release_file;  // nullopt: `path` is a file of the host
  std::vector<std::string> argv;
  std::map<std::string, std::string> env;
  std::vector<std::string> pid_variables;  // are set to the process's own PID
  std::vector<std::string> sockets;        // the names of the ports whose sockets it expects
  std::string cwd = "/";
  std::optional<User> user;  // nullopt: the shim's
  uint64_t capabilities = 0;
  Limits limits;
  std::optional<uint64_t> most_processes;  // of its user; it lowers `limits` and the hard limit
  std::optional<SandboxPlan> sandbox;
  bool no_new_privs = false;
  Scheduling scheduling;
  unsigned umask = 022;
  uint64_t tag = 0;
  std::string cgroup;
  CgroupLimits cgroup_limits;   // without any, it joins no control group
  bool is_holder = false;       // only its container joins the control group
  std::string container_order;  // for a holder, which reads it from kOrderFd
  static constexpr int kOrderFd = 3;
};

// What the plan needs to know about the host.
struct LaunchFacts {
  std::string root;
  std::string host;
  std::string notify_address;
  std::optional<std::string> time_zone;
  const ReleaseManifest* release = nullptr;  // null: the generation has none
  std::string installed_dir;
  std::string release_dir;  // the installed release, or its linked tree
  User user;
  bool changes_user = false;
  uint64_t capabilities = 0;
  std::function<bool(const std::string& path)> is_executable;
};

// One command of a service.
struct Invocation {
  Purpose purpose;
  std::vector<std::string> argv;
  int main_pid = 0;         // for Place::kInside
  std::string run_id{};     // for Lifetime::kKept
  std::string files_dir{};  // replaces the generation's directory
  bool is_task = false;     // a run of the service's own program
};

// A relative argv[0] is a file of the release. A bare name that the release lacks is searched in
// the service's PATH.
[[nodiscard]] Result<Launch> planLaunch(const protocol::GenerationSpec& spec,
                                        const Invocation& invocation, const LaunchFacts& facts);

std::string workingDirectory(const protocol::GenerationSpec& spec, const std::string& root,
                             const std::string& release_dir);

// The limits and marks of a container's holder. container_plan.h adds the rest.
Launch planHolder(const protocol::GenerationSpec& spec, const Invocation& invocation,
                  const std::string& root, const std::string& host);

// Of all commands of a confined instance together; see GenerationSpec::confined.
std::string commandsCgroupOf(const protocol::InstanceRef& ref);

std::map<std::string, std::string> baseEnvironment(const User& user);

// The marks by which a later supervisor recognizes the processes of a plan.
uint64_t tagOf(const std::string& root, const GenerationId& id);
// GenerationId::name(). Empty for a run and its keeper, and for the processes of another ROOT.
std::string nameByEnvironment(const std::vector<std::string>& environment, const std::string& root);
bool marksPreStart(const std::vector<std::string>& environment);

}  // namespace cctl::shim
