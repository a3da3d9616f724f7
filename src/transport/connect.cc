#include "transport/connect.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <charconv>
#include <random>

#include "base/base64.h"
#include "base/subprocess.h"
#include "transport/authenticate.h"
#include "transport/key_pair.h"
#include "transport/libssh_wire.h"
#include "transport/openssh/arguments.h"
#include "transport/openssh/login.h"
#include "transport/tcp_connect.h"
#include "transport/wait.h"

namespace cctl::ssh {
namespace {

constexpr int kAttempts = 4;  // of a connection that is cut off before the server's banner

Deadline sooner(Deadline a, Deadline b) { return a.time() < b.time() ? a : b; }

// "[user@]host[:port]", also "[user@][v6]:port", and ssh://… around it.
Result<SshTarget> parseJump(std::string text) {
  const std::string whole = text;
  if (text.starts_with("ssh://")) text.erase(0, 6);
  SshTarget jump;
  if (const auto at = text.rfind('@'); at != std::string::npos) {
    jump.user = text.substr(0, at);
    text.erase(0, at + 1);
  }
  auto colon = text.rfind(':');
  if (text.starts_with('[')) {
    const auto bracket = text.find(']');
    if (bracket == std::string::npos) return fail(Code::kBadInput, "ProxyJump {}: no ]", whole);
    jump.address = text.substr(1, bracket - 1);
    if (colon != std::string::npos && colon < bracket) colon = std::string::npos;
  } else {
    if (colon != std::string::npos && text.find(':') != colon) colon = std::string::npos;  // IPv6
    jump.address = text.substr(0, colon);
  }
  if (colon != std::string::npos) {
    int port = 0;
    const char* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data() + colon + 1, end, port);
    if (parsed.ec != std::errc() || parsed.ptr != end || port < 1 || port > 65535) {
      return fail(Code::kBadInput, "ProxyJump {}: bad port", whole);
    }
    jump.port = port;
  }
  jump.name = "jump host " + jump.address;
  return jump;
}

// Gives the place in the turnstile back.
class Place {
 public:
  Place() = default;
  explicit Place(std::shared_ptr<JumpHost> jump) : jump_(std::move(jump)) {}
  Place(Place&&) = default;
  Place& operator=(Place&&) = default;
  ~Place() {
    if (jump_) jump_->leave();
  }

 private:
  std::shared_ptr<JumpHost> jump_;
};

class Connector {
 public:
  Connector(const SshTarget& target, const std::shared_ptr<SshContext>& context, Deadline deadline,
            const CancelToken* cancel, std::vector<std::string> chain)
      : target_(target),
        context_(context),
        shared_(context->shared()),
        outer_(deadline),
        deadline_(sooner(deadline,
                         Deadline::in(target.connect_timeout.value_or(kDefaultConnectTimeout)))),
        cancel_(cancel),
        chain_(std::move(chain)) {}

  Result<Connected> run() {
    auto connected = attempt();
    if (connected) return connected;
    Error error = explained(connected.error());
    if (!error.message.starts_with(target_.name + ":")) error = error.context(target_.name);
    if (has_greeted_ || phase_ == kAuthenticating) error.cause = Cause::kSshLoginFailed;
    if (!chain_.empty()) error.cause = Cause::kUnspecified;  // a jump host is not the host
    return fail(error);
  }

 private:
  Error explained(const Error& error) const {
    return error.code == Code::kTimeout ? Error{Code::kUnreachable, timeoutText()} : error;
  }

  std::string timeoutText() const {
    const auto where = fmt::format("{} port {}", host_.host_name, host_.port);
    return fmt::format("{} in time{}", phase_,
                       phase_ == kGreeting ? fmt::format(": does sshd listen at {}?", where) : "");
  }

  Result<Connected> attempt() {
    const bool is_jump = !chain_.empty();
    CCTL_TRY(host_, shared_.config.resolve(target_, deadline_, cancel_, is_jump));
    if (shared_.policy.forced_relay && target_.identity_file)
      host_.identity_files.push_back(ecdsaKeyBeside(*target_.identity_file));
    CCTL_CHECK(enterRoute());
    if (target_.engine == Engine::kOpenssh) return connectOpenssh();
    const bool may_switch = target_.engine == Engine::kAuto;
    if (may_switch && host_.needs_openssh) return connectOpenssh();

    // Only OpenSSH verifies certificates, and sshd penalizes a connection that ends before a login.
    CCTL_TRY(known_, shared_.knownHosts(knownFiles(), host_.revoked_host_keys));
    if (may_switch && known_->knowsOnlyAuthority(knownName(), knownPort()) &&
        !whyOpensshCannotRun())
      return connectOpenssh();

    auto builtin = connectBuiltin();
    if (builtin || !may_switch || openssh_reason_.empty()) return builtin;
    auto openssh = connectOpenssh();
    if (openssh || openssh.error().code == Code::kCancelled) return openssh;
    Error error = explained(openssh.error());
    if (error.message.starts_with(target_.name + ": "))
      error.message.erase(0, target_.name.size() + 2);
    return fail(error.code, "{}\n  Retried with OpenSSH because {}: {}", builtin.error().message,
                openssh_reason_, error.message);
  }

  // Waiting for other hosts, or for the other engine, does not count.
  void restartClock() { deadline_ = sooner(outer_, Deadline::in(host_.connect_timeout)); }

  // Sets openssh_reason_ if it fails for lack of something that OpenSSH has.
  Result<Connected> connectBuiltin() {
    restartClock();
    CCTL_TRY(Session session, greet(known_->typesFor(knownName(), knownPort(), false)));
    has_greeted_ = true;
    CCTL_TRY(HostKey key, session.hostKey());
    auto check = known_->check(knownName(), knownPort(), key);
    if (check.verdict == Verdict::kNew && !host_.proxy_command.empty()) {
      // A ProxyCommand may write the key to a known_hosts file, as sss_ssh_knownhostsproxy does.
      CCTL_TRY(KnownHosts current, KnownHosts::load(knownFiles(), host_.revoked_host_keys));
      known_ = std::make_shared<const KnownHosts>(std::move(current));
      check = known_->check(knownName(), knownPort(), key);
    }
    if (check.verdict == Verdict::kOtherType) {
      // Only now is it worth looking through hashed names: ask for a key of a type we know.
      CCTL_TRY(session, greet(known_->typesFor(knownName(), knownPort(), true)));
      CCTL_TRY(key, session.hostKey());
      check = known_->check(knownName(), knownPort(), key);
    }
    // Also with --accept-new: a key that can be verified is never merely accepted.
    if (check.has_authority && target_.engine == Engine::kAuto && !whyOpensshCannotRun()) {
      openssh_reason_ = "a certificate authority is trusted for this host";
      return fail(keyRefusal(check, key));
    }
    CCTL_CHECK(judge(check, key));
    phase_ = kAuthenticating;
    auto in = authenticate(session, host_, shared_.keys, shared_.agents, &deadline_, cancel_,
                           onApprovalLink());
    if (!in && in.error().code == Code::kUnreachable && mayUseGssapi(session)) {
      openssh_reason_ = "the server accepts GSSAPI";
    }
    CCTL_CHECK(in);

    const auto text = [](const char* value) { return std::string(value == nullptr ? "" : value); };
    LinkInfo info;
    info.host_key_fingerprint = key.fingerprint();
    info.host_key = key.type + " " + base64Encode(key.blob);
    info.kex = text(ssh_get_kex_algo(session.get()));
    info.cipher = text(ssh_get_cipher_out(session.get()));
    info.server_banner = text(ssh_get_serverbanner(session.get()));
    return finish(makeLibsshWire(std::move(session), host_.keep_alive), std::move(info), nullptr);
  }

  // Nobody approves the logins of an installed master.
  OnApprovalLink onApprovalLink() {
    if (shared_.policy.forced_relay) return {};
    return [this](const std::string& link) {
      shared_.notice(fmt::format("{}: the login may need approval at {}", target_.name, link));
    };
  }

  bool mayUseGssapi(const Session& session) const {
    const auto methods = static_cast<unsigned>(ssh_userauth_list(session.get(), nullptr));
    return (methods & SSH_AUTH_METHOD_GSSAPI_MIC) != 0 &&
           host_.config_keys.contains("gssapiauthentication");
  }

  Result<Connected> connectOpenssh() {
    if (const auto why = whyOpensshCannotRun()) return fail(Code::kUnreachable, "{}", *why);
    restartClock();
    proxy_.reset();
    const auto known_as = knownHostsName(knownName(), knownPort());
    OpensshLogin login{target_, host_, shared_.keys, strictness(), shared_.accepted(known_as),
                       nullptr};
    if (isTunnelled()) login.open_tunnel = [this] { return openSocket(); };
    login.on_link = onApprovalLink();
    ClientLog log;
    auto session = logInWithOpenssh(login, &log, &deadline_, cancel_);
    for (int tries = 1; !session && log.turned_away && tries < kAttempts; ++tries) {
      CCTL_CHECK(pause(tries));
      session = logInWithOpenssh(login, &log, &deadline_, cancel_);
    }
    phase_ = log.connected ? kGreeting : kConnecting;
    if (!log.host_key_fingerprint.empty()) phase_ = kAuthenticating;
    if (!session) return fail(session.error());
    if (session->new_key) CCTL_CHECK(acceptKey(known_as, *session->new_key, host_.newKeysFile()));

    LinkInfo info;
    info.engine = Engine::kOpenssh;
    info.host_key_fingerprint = log.host_key_fingerprint;
    info.kex = log.kex;
    info.cipher = log.cipher;
    info.server_banner = "SSH-2.0-" + log.server_version;
    return finish(std::move(session->wire), std::move(info), std::move(session->master));
  }

  std::string knownName() const { return host_.knownName(); }
  int knownPort() const { return host_.knownPort(); }

  std::vector<std::string> knownFiles() const {
    auto files = host_.user_known_hosts;
    files.insert(files.end(), host_.global_known_hosts.begin(), host_.global_known_hosts.end());
    return files;
  }

  StrictChecking strictness() const {
    const bool relaxed = shared_.policy.accept_new && host_.strict == StrictChecking::kRefuseNew;
    return relaxed ? StrictChecking::kAcceptNew : host_.strict;
  }

  // A connection that ends before the banner was turned away for load (MaxStartups of sshd,
  // dropbear's limit per source): worth another try in a moment.
  Result<Session> greet(const std::vector<std::string>& types) {
    for (int tries = 1;; ++tries) {
      CCTL_TRY(Fd socket, openSocket());
      phase_ = kGreeting;
      if (tries == kAttempts && greetsWithPenalty(socket))
        return fail(Code::kUnreachable, "{}", kPenaltyAdvice);
      bool greeted = false;
      auto session =
          Session::handshake(std::move(socket), host_, types, deadline_, cancel_, &greeted);
      if (session) return session;
      const auto code = session.error().code;
      if (code == Code::kTimeout || code == Code::kCancelled) return session;
      if (std::string& text = session.error().message; text.find("kex algos") != std::string::npos)
        text = fmt::format("{} ({})", kKeyExchangeAdvice, text.substr(0, text.find(", client [")));
      if (greeted) openssh_reason_ = "it supports more algorithms";
      if (greeted || tries == kAttempts) return session;
      CCTL_CHECK(pause(tries));
    }
  }

  // libssh discards what comes before the server's version.
  bool greetsWithPenalty(const Fd& socket) const {
    std::string text(kPenaltyBanner.size(), '\0');
    return waitFor(socket.get(), POLLIN, sooner(Deadline::in(Millis(2'000)), deadline_), cancel_) &&
           ::recv(socket.get(), text.data(), text.size(), MSG_PEEK | MSG_DONTWAIT) > 0 &&
           text == kPenaltyBanner;
  }

  Result<void> pause(int tries) {
    static thread_local std::mt19937 random{std::random_device{}()};
    const Millis time(std::uniform_int_distribution<int>(50, 250)(random) * tries);
    return sleepUntil(sooner(Deadline::in(time), deadline_), cancel_);
  }

  bool isTunnelled() const { return jump_ || !master_forward_.empty(); }

  Result<Fd> openSocket() {
    phase_ = kConnecting;
    if (jump_) return bridgeTo(*jump_, host_.host_name, host_.port, deadline_, cancel_);
    if (!master_forward_.empty()) return startProxy(master_forward_);
    if (!host_.proxy_command.empty()) {
      const std::string command = expandProxyTokens(host_.proxy_command, host_, target_);
      return startProxy({"/bin/sh", "-c", "exec " + command});
    }
    return connectTcp(host_.host_name, host_.port, host_.address_family, deadline_, cancel_,
                      target_.other_address);
  }

  Result<Fd> startProxy(const std::vector<std::string>& argv) {
    Fd socket;
    CCTL_TRY(proxy_, GuardedProcess::startProxy(argv, &socket));
    return socket;
  }

  Result<void> enterRoute() {
    if (!host_.proxy_jump.empty()) return enterJump();
    if (host_.proxy_command.empty()) return {};
    // Each run of the command may be a login to one bastion, which limits those (MaxStartups).
    return takeTurn(shared_.jumpHost("ProxyCommand " + host_.proxy_command));
  }

  Result<void> takeTurn(const std::shared_ptr<JumpHost>& gate) {
    phase_ = "no turn at the jump host";
    CCTL_CHECK(gate->enter(outer_, cancel_));
    place_ = Place(gate);
    return {};
  }

  Result<void> enterJump() {
    const std::string hops = expandProxyTokens(host_.proxy_jump, host_, target_);
    const auto comma = hops.rfind(',');
    CCTL_TRY(SshTarget jump, parseJump(hops.substr(comma == std::string::npos ? 0 : comma + 1)));
    jump.config_file = target_.config_file;
    // `Host *` with a ProxyJump matches the jump host too: it is reached directly, as ssh does.
    if (jump.address == target_.address) {
      CCTL_TRY(const ResolvedHost resolved, shared_.config.resolve(jump, deadline_, cancel_));
      if (resolved.port == host_.port) return {};
    }
    if (comma != std::string::npos) jump.proxy_jump = hops.substr(0, comma);
    jump.identity_file = target_.identity_file;
    jump.known_hosts = target_.known_hosts;
    jump.connect_timeout = target_.connect_timeout;
    jump.engine = target_.engine;
    return passThrough(jump);
  }

  Result<void> passThrough(const SshTarget& jump) {
    auto chain = chain_;
    chain.push_back(
        fmt::format("{}@{}:{}", jump.user.value_or(""), jump.address, jump.port.value_or(0)));
    if (std::count(chain.begin(), chain.end(), chain.back()) > 1) {
      return fail(Code::kBadInput, "ProxyJump goes in a circle through {}", jump.address);
    }
    // Whatever else decides who is reached, as whom, and whose key is believed.
    std::string id = fmt::format("{}\n{}", chain.back(), static_cast<int>(jump.engine));
    for (const auto* part :
         {&jump.proxy_jump, &jump.config_file, &jump.identity_file, &jump.known_hosts}) {
      id += "\n" + part->value_or("");
    }
    const auto host = shared_.jumpHost(id);
    CCTL_TRY(master_forward_, forwardThroughMaster(jump, *host));
    if (!master_forward_.empty()) return takeTurn(host);
    const auto connect = [&]() -> Result<std::unique_ptr<HostLink>> {
      CCTL_TRY(auto connected, Connector(jump, context_, outer_, cancel_, chain).run());
      return makeLink(std::move(connected));
    };
    CCTL_TRY(jump_, host->link(connect, outer_, cancel_));
    return takeTurn(host);
  }

  // The command that reaches this host through the user's own ControlMaster of the jump host, or
  // nothing if there is none. Such a login may have needed a password or a one-time code.
  Result<std::vector<std::string>> forwardThroughMaster(const SshTarget& jump, JumpHost& gate) {
    if (jump.engine == Engine::kBuiltin || !host_.config_keys.contains("controlpath")) return {};
    CCTL_TRY(const ResolvedHost resolved, shared_.config.resolve(jump, deadline_, cancel_, true));
    const bool live = gate.hasControlMaster([&] {
      SubprocessRequest request;
      request.argv = checkMasterArguments(jump, resolved);
      const auto result = runSubprocess(request, deadline_, cancel_);
      return result && result->exit_status == 0;
    });
    if (!live) return {};
    return forwardArguments(jump, resolved, host_);
  }

  Error keyRefusal(const HostKeyCheck& check, const HostKey& key) const {
    return hostKeyError(check, target_.name, knownName(), knownPort(), key, host_.newKeysFile());
  }

  Result<void> judge(const HostKeyCheck& check, const HostKey& key) {
    if (check.verdict == Verdict::kOk) return {};
    if (check.verdict == Verdict::kRevoked) return fail(keyRefusal(check, key));
    if (check.verdict == Verdict::kNew && strictness() != StrictChecking::kRefuseNew) {
      return acceptKey(knownHostsName(knownName(), knownPort()), key, host_.newKeysFile());
    }
    if (host_.strict != StrictChecking::kOff) return fail(keyRefusal(check, key));
    shared_.notice(target_.name + ": the host key has changed, and StrictHostKeyChecking is off");
    return {};
  }

  Result<void> acceptKey(const std::string& known_as, const HostKey& key, const std::string& file) {
    const auto before = shared_.accepted(known_as);
    if (before && before->blob == key.blob) return {};
    if (before) {
      const HostKeyCheck changed{Verdict::kChanged,     file,         0,
                                 before->fingerprint(), before->type, false};
      return fail(keyRefusal(changed, key));
    }
    const bool dry_run = shared_.policy.dry_run;
    if (!dry_run) {
      auto added = appendKnownHost(file, knownName(), knownPort(), key, host_.hash_known_hosts);
      if (!added && added.error().code == Code::kUnreachable) return added;
      if (!added) {
        shared_.accept(known_as, key);
        shared_.notice(fmt::format("{}: the host key of {} is accepted for this run only: {}",
                                   target_.name, known_as, added.error().message));
        return {};
      }
    }
    shared_.accept(known_as, key);
    shared_.notice(fmt::format("{}: {} the host key of {} to {}: {} {}", target_.name,
                               dry_run ? "would add" : "added", known_as,
                               file.empty() ? "no file" : file, key.type, key.fingerprint()));
    return {};
  }

  Connected finish(std::unique_ptr<Wire> wire, LinkInfo info,
                   std::unique_ptr<GuardedProcess> master) {
    info.user = host_.user;
    info.address = host_.host_name;
    info.port = host_.port;
    info.forced_relay = shared_.policy.forced_relay;
    info.connect_timeout = host_.connect_timeout;
    info.direct = !isTunnelled() && host_.proxy_command.empty();
    if (!master_forward_.empty() || (jump_ && jump_->info().engine == Engine::kOpenssh)) {
      info.engine = Engine::kOpenssh;
    }
    Connected connected{
        std::move(wire), std::move(info), {target_.name, host_.keep_alive.interval}, jump_, {}};
    connected.processes.push_back(std::move(master));
    connected.processes.push_back(std::move(proxy_));
    return connected;
  }

  static constexpr const char* kConnecting = "no connection";
  static constexpr const char* kAuthenticating = "connected, but authentication did not complete";
  static constexpr const char* kGreeting = "connected, but the key exchange did not complete";

  const SshTarget& target_;
  const std::shared_ptr<SshContext>& context_;
  SshContext::Shared& shared_;
  const Deadline outer_;
  Deadline deadline_;
  const CancelToken* const cancel_;
  const std::vector<std::string> chain_;  // of jump hosts that are being connected for this one
  const char* phase_ = "the ssh configuration was not resolved";
  bool has_greeted_ = false;
  ResolvedHost host_;
  std::shared_ptr<const KnownHosts> known_;
  std::shared_ptr<HostLink> jump_;
  std::vector<std::string> master_forward_;  // replaces jump_; see forwardThroughMaster
  std::unique_ptr<GuardedProcess> proxy_;
  std::string openssh_reason_;  // why OpenSSH may succeed where the built-in engine failed
  Place place_;
};

}  // namespace

Result<Connected> connectSession(const SshTarget& target,
                                 const std::shared_ptr<SshContext>& context, Deadline deadline,
                                 const CancelToken* cancel) {
  return Connector(target, context, deadline, cancel, {}).run();
}

}  // namespace cctl::ssh
