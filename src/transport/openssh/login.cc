#include "transport/openssh/login.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "base/base64.h"
#include "base/file.h"
#include "transport/memory_file.h"
#include "transport/openssh/arguments.h"
#include "transport/openssh/mux_wire.h"
#include "transport/wait.h"

namespace cctl::ssh {
namespace {

constexpr size_t kLogTail = 256u << 10;
using LockedKeys = std::vector<std::shared_ptr<const KeyFile>>;

// A private directory for the control socket. It exists only until the login has ended.
class ScratchDir {
 public:
  ScratchDir() = default;
  ~ScratchDir() {
    if (!path_.empty()) (void)removeTree(path_);
  }
  ScratchDir(const ScratchDir&) = delete;
  ScratchDir& operator=(const ScratchDir&) = delete;

  Result<void> create() {
    // A socket address holds 107 bytes, and ssh appends 17 to the name while it binds.
    constexpr size_t kLongestParent = 60;
    const char* chosen = std::getenv("TMPDIR");
    const bool fits = chosen && chosen[0] == '/' && std::strlen(chosen) <= kLongestParent;
    std::string name = fmt::format("{}/clusterctl-XXXXXX", fits ? chosen : "/tmp");
    if (::mkdtemp(name.data()) == nullptr) {
      return fail(Code::kUnreachable,
                  "cannot create {} for the control socket of ssh: {}; set TMPDIR to a writable "
                  "directory",
                  name, std::strerror(errno));
    }
    path_ = name;
    return {};
  }
  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

// Gives ssh a key that was unlocked here, without writing it to a disk. ssh looks for the public
// key and the certificate next to `name`.
Result<MemoryFile> shareKey(const KeyFile& file, KeyStore& keys, const std::string& name) {
  CCTL_TRY(ssh_key key, keys.unlock(file));
  char* text = nullptr;
  if (ssh_pki_export_privkey_base64(key, nullptr, nullptr, nullptr, &text) != SSH_OK) {
    return fail(Code::kFailed, "it cannot be passed to ssh: run `ssh-add {}` first", file.path);
  }
  auto shared = MemoryFile::create(text);
  ::explicit_bzero(text, std::strlen(text));
  ssh_string_free_char(text);
  if (!shared) return shared;
  if (::symlink(shared->path().c_str(), name.c_str()) != 0) return failErrno(errno, name);
  for (const char* suffix : {".pub", "-cert.pub"}) {
    if (const auto content = readFile(file.path + suffix)) {
      CCTL_CHECK(replaceFile(name + suffix, *content, 0600, Sync::kNo));
    }
  }
  return shared;
}

// Returns an invalid descriptor while nothing listens.
Fd connectControlSocket(const std::string& path) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  Fd fd(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (::connect(fd.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) fd.reset();
  return fd;
}

// ssh creates its control socket once it is logged in. Returns an invalid descriptor if it exits.
Result<Fd> awaitControlSocket(const GuardedProcess& master, const std::string& path,
                              Deadline deadline, const CancelToken* cancel) {
  while (!master.exitStatus()) {
    if (Fd socket = connectControlSocket(path)) {
      CCTL_CHECK(enterProxyMode(socket.get(), deadline, cancel));
      return socket;
    }
    if (deadline.passed()) return fail(Code::kTimeout, "timed out");
    CCTL_CHECK(sleepUntil(Deadline::in(Millis(5)), cancel));
  }
  return Fd();
}

Error loginError(const OpensshLogin& login, const ClientLog& log, int exit_status) {
  const ResolvedHost& host = login.host;
  // For a certificate, ssh's own text says why it is invalid.
  if (log.unknown_host && !log.host_key_type.contains("-cert-")) {
    return unknownKeyError(login.target.name, knownHostsName(host.knownName(), host.knownPort()),
                           log.host_key_type, log.host_key_fingerprint, host.newKeysFile());
  }
  std::string text = log.complaints.empty() ? fmt::format("ssh exited with status {}", exit_status)
                                            : "OpenSSH: " + log.complaints;
  if (log.denied) {
    text += fmt::format(
        "\n  Add a public key to ~{}/.ssh/authorized_keys on the host, or set `user` or "
        "`identity_file` under `ssh:` in the inventory",
        host.user);
  }
  if (log.penalized) text += fmt::format("\n  {}", kPenaltyAdvice);
  if (log.lacks_kex) text += fmt::format("\n  {}", kKeyExchangeAdvice);
  return {Code::kUnreachable, text};
}

std::string acceptedKeyLine(const OpensshLogin& login) {
  if (!login.accepted_key) return {};
  return fmt::format("{} {} {}\n", knownHostsName(login.host.knownName(), login.host.knownPort()),
                     login.accepted_key->type, base64Encode(login.accepted_key->blob));
}

Result<std::optional<HostKey>> addedKey(const OpensshLogin& login, const std::string& file) {
  CCTL_TRY(const KnownHosts added, KnownHosts::load({file}));
  return added.firstKey(login.host.knownName(), login.host.knownPort());
}

// Runs ssh once.
Result<OpensshSession> attemptLogin(const OpensshLogin& login, const LockedKeys& unlocked,
                                    ClientLog* log, Deadline deadline, const CancelToken* cancel,
                                    bool awaits_approval = false) {
  *log = {};
  ScratchDir dir;
  CCTL_CHECK(dir.create());
  MasterSettings settings;
  settings.control_path = dir.path() + "/control";
  settings.new_keys_file = dir.path() + "/known_hosts";
  settings.strict = login.strict;
  settings.awaits_approval = awaits_approval;
  settings.tunnelled = login.open_tunnel != nullptr;
  CCTL_CHECK(replaceFile(settings.new_keys_file, acceptedKeyLine(login), 0600, Sync::kNo));
  std::vector<MemoryFile> shared_keys;
  for (const auto& file : unlocked) {
    settings.unlocked_keys.push_back(fmt::format("{}/key{}", dir.path(), shared_keys.size()));
    CCTL_TRY(MemoryFile key, shareKey(*file, login.keys, settings.unlocked_keys.back()));
    shared_keys.push_back(std::move(key));
  }
  Fd tunnel;
  if (login.open_tunnel) {
    CCTL_TRY(tunnel, login.open_tunnel());
  }
  CCTL_TRY(MemoryFile created, MemoryFile::create(""));
  const auto errors = std::make_shared<MemoryFile>(std::move(created));

  OpensshSession session;
  CCTL_TRY(session.master,
           GuardedProcess::start({.argv = masterArguments(login.target, login.host, settings),
                                  .io = tunnel.get(),
                                  .err = errors->fd(),
                                  .scratch_dir = dir.path()}));
  tunnel.reset();
  auto socket = awaitControlSocket(*session.master, settings.control_path, deadline, cancel);
  *log = parseClientLog(errors->tail(kLogTail));
  const bool has_link = awaits_approval && !log->banner_link.empty();
  if (!socket && socket.error().code == Code::kTimeout && (log->is_signing || has_link)) {
    if (has_link) login.on_link(log->banner_link);
    socket = awaitControlSocket(*session.master, settings.control_path, Deadline::in(kApprovalTime),
                                cancel);
    *log = parseClientLog(errors->tail(kLogTail));
  }
  if (!socket) return fail(socket.error());
  if (!*socket) return fail(loginError(login, *log, *session.master->exitStatus()));
  CCTL_TRY(session.new_key, addedKey(login, settings.new_keys_file));
  session.wire = makeMuxWire(
      std::move(*socket), [errors] { return parseClientLog(errors->tail(kLogTail)).complaints; });
  return session;
}

// An old-style encrypted key hides its public part, so the server cannot be asked about it.
bool serverMayAccept(const KeyFile& file, const ClientLog& log) {
  return file.public_blob.empty() ||
         std::any_of(log.accepted_keys.begin(), log.accepted_keys.end(), [&](const auto& line) {
           return line.starts_with(file.path + " ") || line.starts_with(file.path + "-cert.pub ");
         });
}

}  // namespace

// ssh has no terminal. If the server would accept a key that has a passphrase, clusterctl asks for
// it, once per run, and starts ssh again with the unlocked key.
Result<OpensshSession> logInWithOpenssh(const OpensshLogin& login, ClientLog* log,
                                        Deadline* deadline, const CancelToken* cancel) {
  LockedKeys locked;
  LockedKeys unlocked;
  for (const std::string& path : login.host.identity_files) {
    auto file = login.keys.find(path);
    if (file->state != KeyFile::State::kEncrypted) continue;
    (login.keys.isUnlocked(*file) ? unlocked : locked).push_back(std::move(file));
  }
  auto session = attemptLogin(login, unlocked, log, *deadline, cancel);
  for (const auto& file : locked) {
    if (session || !log->denied) break;
    if (!serverMayAccept(*file, *log)) continue;
    if (const auto key = login.keys.unlock(*file); !key) {
      session.error().message += fmt::format("\n  {}: {}", file->path, key.error().message);
      continue;
    }
    unlocked.push_back(file);
    *deadline = Deadline::in(login.host.connect_timeout);
    session = attemptLogin(login, unlocked, log, *deadline, cancel);
  }
  // A server that has sent a link, and then gives no answer, waits for a person to open it. That
  // needs an ssh with more patience, which gets a new link.
  if (!session && login.on_link && !log->banner_link.empty() &&
      (session.error().code == Code::kTimeout || log->timed_out))
    return attemptLogin(login, unlocked, log, Deadline::in(login.host.connect_timeout), cancel,
                        true);
  return session;
}

}  // namespace cctl::ssh
