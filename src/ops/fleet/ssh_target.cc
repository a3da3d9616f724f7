// Translates a host of the inventory for the transport.
#include "ops/fleet/fleet.h"

namespace cctl::ops {

ssh::SshTarget targetOf(const Host& host) {
  ssh::SshTarget target;
  target.name = host.name.str();
  target.address = host.address;
  target.user = host.ssh.user;
  target.identity_file = host.ssh.identity_file;
  target.known_hosts = host.ssh.known_hosts;
  target.proxy_jump = host.ssh.proxy_jump;
  target.config_file = host.ssh.config_file;
  if (host.ssh.port) target.port = *host.ssh.port;
  if (host.ssh.connect_timeout) target.connect_timeout = *host.ssh.connect_timeout;
  if (host.ssh.become == Become::kSudo) target.become = ssh::Become::kSudo;
  if (host.ssh.engine == SshEngine::kBuiltin) target.engine = ssh::Engine::kBuiltin;
  if (host.ssh.engine == SshEngine::kOpenssh) target.engine = ssh::Engine::kOpenssh;
  return target;
}

}  // namespace cctl::ops
