// Logs in to one host with the installed OpenSSH client.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "transport/guarded_process.h"
#include "transport/keys.h"
#include "transport/known_hosts.h"
#include "transport/login_advice.h"
#include "transport/openssh/client_log.h"
#include "transport/ssh_config.h"
#include "transport/wire.h"

namespace cctl::ssh {

struct OpensshLogin {
  const SshTarget& target;
  const ResolvedHost& host;
  KeyStore& keys;
  StrictChecking strict;
  std::optional<HostKey> accepted_key;  // accepted for this host earlier in this run
  // Opens the connection through a jump host. Empty if ssh connects by itself.
  std::function<Result<Fd>()> open_tunnel;
  OnApprovalLink on_link{};
};

struct OpensshSession {
  std::unique_ptr<Wire> wire;
  std::unique_ptr<GuardedProcess> master;  // must live as long as the wire is used
  std::optional<HostKey> new_key;          // ssh accepted it, and it is not recorded anywhere yet
};

// ssh verifies the host key. `*log` tells how far it got, also after a failure. A passphrase
// prompt restarts `*deadline`. Errors: kUnreachable, kTimeout, kCancelled.
[[nodiscard]] Result<OpensshSession> logInWithOpenssh(const OpensshLogin& login, ClientLog* log,
                                                      Deadline* deadline,
                                                      const CancelToken* cancel);

}  // namespace cctl::ssh
