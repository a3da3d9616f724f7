#include "transport/openssh/arguments.h"

#include "base/file.h"
#include "transport/login_advice.h"

namespace cctl::ssh {
namespace {

using Arguments = std::vector<std::string>;

// A file name as one word of an option that expands tokens.
std::string quotedPath(const std::string& path) {
  std::string quoted = "\"";
  for (const char c : path) {
    if (c == '"' || c == '\\') quoted += '\\';
    if (c == '%') quoted += '%';
    quoted += c;
  }
  return quoted + '"';
}

std::string knownHostsOption(const std::vector<std::string>& files) {
  std::string list;
  for (const std::string& file : files) list += (list.empty() ? "" : " ") + quotedPath(file);
  return "-oUserKnownHostsFile=" + (list.empty() ? "/dev/null" : list);
}

const char* strictValue(StrictChecking strict) {
  if (strict == StrictChecking::kOff) return "no";
  return strict == StrictChecking::kAcceptNew ? "accept-new" : "yes";
}

// Turns off prompts, and the side effects that ssh_config may ask for in interactive logins.
Arguments unattended(const ResolvedHost& host) {
  Arguments argv = host.client_command;
  argv.insert(argv.end(),
              {"-oBatchMode=yes", "-oControlPersist=no", "-oClearAllForwardings=yes",
               "-oForwardAgent=no", "-oForwardX11=no", "-oTunnel=no", "-oPermitLocalCommand=no",
               "-oUpdateHostKeys=no", "-oAddKeysToAgent=no"});
  // Clients before 8.7 reject this option, so it is set only where the configuration uses it.
  if (host.config_keys.contains("forkafterauthentication")) {
    argv.emplace_back("-oForkAfterAuthentication=no");
  }
  return argv;
}

Arguments jumpArguments(const SshTarget& jump, const ResolvedHost& resolved, const Arguments& own) {
  Arguments argv = unattended(resolved);
  if (jump.proxy_jump) argv.push_back("-oProxyJump=" + *jump.proxy_jump);
  argv.insert(argv.end(), own.begin(), own.end());
  argv.insert(argv.end(), {"--", jump.address});
  return argv;
}

}  // namespace

std::vector<std::string> masterArguments(const SshTarget& target, const ResolvedHost& host,
                                         const MasterSettings& settings) {
  using std::chrono::seconds;
  std::vector<std::string> known_hosts = host.user_known_hosts;
  known_hosts.insert(known_hosts.begin(), settings.new_keys_file);
  // The caller's deadline applies. This only overrides a shorter time in ssh_config.
  const seconds timeout = std::chrono::ceil<seconds>(host.connect_timeout) + seconds(1);
  // ssh applies its limit for a silent server to the login too.
  const int64_t unanswered =
      host.keep_alive.count + (settings.awaits_approval
                                   ? kApprovalTime / std::max(host.keep_alive.interval, seconds(1))
                                   : 0);

  Arguments argv = unattended(host);
  argv.insert(argv.end(),
              {"-N", "-T", "-oLogLevel=DEBUG1", "-oFingerprintHash=sha256", "-oControlMaster=yes",
               "-oControlPath=" + quotedPath(settings.control_path), knownHostsOption(known_hosts),
               fmt::format("-oStrictHostKeyChecking={}", strictValue(settings.strict)),
               fmt::format("-oConnectTimeout={}", timeout.count()),
               fmt::format("-oServerAliveInterval={}", host.keep_alive.interval.count()),
               fmt::format("-oServerAliveCountMax={}", unanswered)});
  std::vector<std::string> keys = settings.unlocked_keys;
  // ssh finds the other key files itself, but only under the home directory of the account.
  if (target.identity_file || host.home_is_relocated) {
    for (size_t i = 0; i < host.identity_files.size(); ++i) {
      const std::string& file = host.identity_files[i];
      if (i < host.named_identities || exists(file)) keys.push_back(file);
    }
    // With no key file named, ssh would fall back to those in the account's home directory.
    if (keys.empty()) keys.emplace_back("none");
  }
  for (const std::string& key : keys) argv.push_back("-oIdentityFile=" + quotedPath(key));
  if (settings.tunnelled) {
    argv.insert(argv.end(), {"-oProxyCommand=-", "-oProxyUseFdpass=no"});
  } else if (host.proxy_command.empty()) {
    argv.emplace_back("-oProxyCommand=none");  // overrides a ProxyJump that does not apply
  }
  argv.insert(argv.end(), {"--", target.address});
  return argv;
}

std::vector<std::string> checkMasterArguments(const SshTarget& jump, const ResolvedHost& resolved) {
  return jumpArguments(jump, resolved, {"-O", "check"});
}

std::vector<std::string> forwardArguments(const SshTarget& jump, const ResolvedHost& resolved,
                                          const ResolvedHost& destination) {
  // If the master has exited meanwhile, ssh logs in by itself. It must check the host key then.
  return jumpArguments(jump, resolved,
                       {"-oControlMaster=no", "-oStrictHostKeyChecking=yes",
                        knownHostsOption(resolved.user_known_hosts), "-W",
                        fmt::format("[{}]:{}", destination.host_name, destination.port)});
}

}  // namespace cctl::ssh
