// How to reach one host over SSH, as the inventory says it. ~/.ssh/config is resolved underneath:
// what is set here wins over what stands there (see ssh_config.h).
#pragma once

#include <optional>
#include <string>

#include "base/clock.h"

namespace cctl::ssh {

enum class Become { kNone, kSudo };

// Which SSH client connects: libssh, which is linked in, or the installed ssh(1). kAuto prefers the
// built-in one and uses OpenSSH for hosts that need something libssh lacks.
enum class Engine { kAuto, kBuiltin, kOpenssh };

struct SshTarget {
  std::string name;     // the inventory's name of the host: for messages only
  std::string address;  // what a person would type after `ssh`: alias, DNS name or IP
  std::optional<std::string> user;
  std::optional<std::string> identity_file;  // `~` follows $HOME
  std::optional<std::string> known_hosts;    // instead of the user's known_hosts files
  // [user@]host[:port][,…], or "none". Jump hosts have their own part of ssh_config; known_hosts
  // holds for them too where it is set here, and identity_file is tried beside their own keys.
  std::optional<std::string> proxy_jump;
  std::optional<std::string> config_file;  // instead of ~/.ssh/config and /etc/ssh/ssh_config
  std::optional<int> port;
  // TCP, key exchange and authentication together. Default: ConnectTimeout of ssh_config, else 5 s.
  std::optional<Millis> connect_timeout;
  Become become = Become::kNone;
  Engine engine = Engine::kAuto;
  // Another IP address of the same sshd, for direct connections of the built-in engine. The host
  // must show the key that is known for `address`.
  std::string other_address{};
};

}  // namespace cctl::ssh
