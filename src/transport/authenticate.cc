#include "transport/authenticate.h"

#include <algorithm>
#include <cstdlib>
#include <memory>
#include <set>
#include <vector>

#include "base/base64.h"
#include "base/ssh_wire.h"

namespace cctl::ssh {
namespace {

using KeyFilePtr = std::shared_ptr<const KeyFile>;

std::string joinLines(const std::vector<std::string>& items, const char* separator) {
  std::string text;
  for (const auto& item : items) text += (text.empty() ? "" : separator) + item;
  return text;
}

KeyPtr publicKey(const std::string& blob) {
  ssh_key key = nullptr;
  const std::string type(WireReader(blob).string());
  ssh_pki_import_pubkey_base64(base64Encode(blob).c_str(), ssh_key_type_from_name(type.c_str()),
                               &key);
  return KeyPtr(key);
}

class Authentication {
 public:
  Authentication(Session& session, const ResolvedHost& host, KeyStore& keys, AgentDirectory& agents,
                 Deadline* deadline, const CancelToken* cancel, const OnApprovalLink& on_link)
      : session_(session),
        host_(host),
        keys_(keys),
        agents_(agents),
        deadline_(deadline),
        cancel_(cancel),
        on_link_(on_link) {}

  Result<void> run() {
    findKeys();
    CCTL_TRY(const bool authenticated, tryAll());
    if (authenticated) return {};
    if (ssh_userauth_list(session_.get(), nullptr) == 0) {
      // Nothing was sent yet: ask what the server would take (it may even want nothing).
      CCTL_TRY(const bool open,
               settle(drive([&] { return ssh_userauth_none(session_.get(), nullptr); })));
      if (open) return {};
    }
    return fail(Code::kUnreachable, "{}", refusal());
  }

 private:
  // Any of the steps: true when we are in, false to go on with the next.
  using Step = Result<bool>;

  void findKeys() {
    certificates_ = host_.certificate_files;
    for (size_t i = 0; i < host_.identity_files.size(); ++i) {
      const auto& path = host_.identity_files[i];
      const bool named = i < host_.named_identities;
      certificates_.push_back(path + "-cert.pub");
      auto file = keys_.find(path);
      if (!file->public_blob.empty()) named_.insert(file->public_blob);
      if (file->state == KeyFile::State::kMissing) {
        if (named) tried_.push_back(path + " (no such file)");
      } else if (file->state == KeyFile::State::kUnusable) {
        tried_.push_back(fmt::format("{} ({})", path, file->problem));
      } else {
        (named ? named_files_ : usual_files_).push_back(std::move(file));
      }
    }
  }

  // Those of a public key, in their wire form.
  std::vector<std::string> certificatesOf(const std::string& public_blob) const {
    std::vector<std::string> blobs;
    for (const auto& file : certificates_) {
      if (auto blob = certificateOf(public_blob, file); !blob.empty()) blobs.push_back(blob);
    }
    return blobs;
  }

  std::string agentSocket() const {
    const char* usual = std::getenv("SSH_AUTH_SOCK");
    if (host_.identity_agent.empty() || host_.identity_agent == "SSH_AUTH_SOCK") {
      return usual == nullptr ? "" : usual;
    }
    if (!host_.identity_agent.starts_with('$')) return host_.identity_agent;
    const char* other = std::getenv(host_.identity_agent.c_str() + 1);
    return other == nullptr ? "" : other;
  }

  Step tryAll() {
    CCTL_TRY(const bool by_name, tryFiles(named_files_, KeyFile::State::kPlain));
    if (by_name) return true;
    CCTL_TRY(const bool by_agent, tryAgent());
    if (by_agent) return true;
    CCTL_TRY(const bool by_usual, tryFiles(usual_files_, KeyFile::State::kPlain));
    if (by_usual) return true;
    CCTL_TRY(const bool by_locked, tryFiles(named_files_, KeyFile::State::kEncrypted));
    if (by_locked) return true;
    return tryFiles(usual_files_, KeyFile::State::kEncrypted);
  }

  // Those in this state whose keys were not offered yet.
  Step tryFiles(const std::vector<KeyFilePtr>& files, KeyFile::State state) {
    for (const auto& file : files) {
      if (file->state != state || done_.contains(file->public_blob)) continue;
      CCTL_TRY(const bool in, state == KeyFile::State::kPlain ? tryFile(*file, file->key.get())
                                                              : tryLocked(*file));
      if (in) return true;
    }
    return false;
  }

  // A server that has sent a link, and then gives no answer, waits for a person to open it.
  bool reportApprovalLink() {
    char* const banner = ssh_get_issue_banner(session_.get());
    const std::string link = linkInBanner(banner == nullptr ? "" : banner);
    ssh_string_free_char(banner);
    if (link.empty() || !on_link_) return false;
    std::exchange(on_link_, nullptr)(link);
    return true;
  }

  Result<int> drive(const std::function<int()>& call, AgentRelay* relay = nullptr) {
    for (;;) {
      Result<int> rc = session_.drive(call, SSH_AUTH_AGAIN, *deadline_, cancel_);
      const Millis signing = relay == nullptr ? Millis(0) : relay->takeSigningTime();
      if (signing > Millis(0))
        *deadline_ = Deadline::in(std::chrono::ceil<Millis>(deadline_->time() + signing -
                                                            std::chrono::steady_clock::now()));
      if (rc || rc.error().code != Code::kTimeout) return rc;
      if (signing > Millis(0)) continue;
      if (!reportApprovalLink()) return rc;
      *deadline_ = Deadline::in(kApprovalTime);
    }
  }

  Result<bool> settle(Result<int> rc) {
    if (!rc) return fail(rc.error());
    if (*rc == SSH_AUTH_SUCCESS) return true;
    if (*rc == SSH_AUTH_PARTIAL) {
      return fail(Code::kUnreachable,
                  "the server wants more than a key ({}): not supported; let it accept publickey "
                  "alone for this user",
                  acceptedMethods());
    }
    if (*rc == SSH_AUTH_ERROR) {
      return fail(Code::kUnreachable, "{}; tried: {}", session_.lastError(),
                  joinLines(tried_, ", "));
    }
    return false;
  }

  Step tryKey(ssh_key key) {
    return settle(drive([&] { return ssh_userauth_publickey(session_.get(), nullptr, key); }));
  }

  Step tryFile(const KeyFile& file, ssh_key key) {
    done_.insert(file.public_blob);
    tried_.push_back(file.path);
    for (const auto& certificate : certificates_) {
      ssh_key certified = keys_.withCertificate(key, certificate);
      if (certified == nullptr) continue;
      CCTL_TRY(const bool in, tryKey(certified));
      if (in) return true;
    }
    return tryKey(key);
  }

  // The agent's keys in the order they are to be offered, each after its certificates.
  std::vector<AgentIdentity> offers() const {
    std::vector<AgentIdentity> first, rest;
    for (const auto& identity : identities_) {
      if (done_.contains(identity.blob)) continue;
      const bool named = named_.contains(identity.blob);
      if (!named && host_.identities_only) continue;
      auto& offered = named ? first : rest;
      for (const auto& certificate : certificatesOf(identity.blob))
        offered.push_back({certificate, identity.comment, identity.blob});
      offered.push_back(identity);
    }
    first.insert(first.end(), rest.begin(), rest.end());
    return first;
  }

  // The agent is not asked before it is needed: it may be slow, or ask a person.
  Step tryAgent() {
    socket_ = agentSocket();
    identities_ = agents_.identities(socket_, *deadline_, cancel_);
    const auto offered = offers();
    if (offered.empty()) return false;
    for (const auto& identity : offered) done_.insert(identity.blob);
    const auto keys = std::count_if(offered.begin(), offered.end(),
                                    [](const auto& identity) { return identity.signer.empty(); });
    tried_.push_back(fmt::format("agent ({} key{})", keys, keys == 1 ? "" : "s"));
    AgentRelay relay(socket_, offered, cancel_);
    // libssh closes the descriptor with the session.
    ssh_set_agent_socket(session_.get(), relay.takeClientEnd());
    return settle(drive([&] { return ssh_userauth_agent(session_.get(), nullptr); }, &relay));
  }

  // Whether the server would take it or one of its certificates; also when we cannot ask.
  Step isWanted(const std::string& public_blob) {
    if (public_blob.empty()) return true;
    auto blobs = certificatesOf(public_blob);
    blobs.push_back(public_blob);
    for (const auto& blob : blobs) {
      const auto key = publicKey(blob);
      if (!key) return true;
      CCTL_TRY(const bool wanted, settle(drive([&] {
                 return ssh_userauth_try_publickey(session_.get(), nullptr, key.get());
               })));
      if (wanted) return true;
    }
    return false;
  }

  // Only then is a person asked for the passphrase.
  Step tryLocked(const KeyFile& file) {
    CCTL_TRY(const bool wanted, isWanted(file.public_blob));
    if (!wanted) {
      tried_.push_back(file.path);
      return false;
    }
    const auto key = keys_.unlock(file, deadline_);
    if (key) return tryFile(file, *key);
    tried_.push_back(fmt::format("{} ({})", file.path, key.error().message));
    return false;
  }

  std::string acceptedMethods() const {
    const auto methods = static_cast<unsigned>(ssh_userauth_list(session_.get(), nullptr));
    std::vector<std::string> names;
    if ((methods & SSH_AUTH_METHOD_PUBLICKEY) != 0) names.emplace_back("publickey");
    if ((methods & SSH_AUTH_METHOD_PASSWORD) != 0) names.emplace_back("password");
    if ((methods & SSH_AUTH_METHOD_INTERACTIVE) != 0) names.emplace_back("keyboard-interactive");
    if ((methods & SSH_AUTH_METHOD_GSSAPI_MIC) != 0) names.emplace_back("gssapi-with-mic");
    if ((methods & SSH_AUTH_METHOD_HOSTBASED) != 0) names.emplace_back("hostbased");
    return joinLines(names, ",");
  }

  std::string refusal() const {
    const auto methods = acceptedMethods();
    const auto tried =
        tried_.empty() ? "nothing: no agent and no key file" : joinLines(tried_, ", ");
    return fmt::format(
        "permission denied for user {} (the server accepts: {}); tried: {}. Put a public key into "
        "~{}/.ssh/authorized_keys there, or name the right `user` or `identity_file` under `ssh:` "
        "in the inventory",
        host_.user, methods.empty() ? "unknown" : methods, tried, host_.user);
  }

  Session& session_;
  const ResolvedHost& host_;
  KeyStore& keys_;
  AgentDirectory& agents_;
  Deadline* const deadline_;
  const CancelToken* const cancel_;
  OnApprovalLink on_link_;                             // empty once it was called
  std::vector<KeyFilePtr> named_files_, usual_files_;  // with a private key
  std::set<std::string> named_;            // public keys of all files, also of those without
  std::vector<std::string> certificates_;  // files that may hold some
  std::string socket_;
  std::vector<AgentIdentity> identities_;
  std::set<std::string> done_;  // public keys that were offered already
  std::vector<std::string> tried_;
};

}  // namespace

Result<void> authenticate(Session& session, const ResolvedHost& host, KeyStore& keys,
                          AgentDirectory& agents, Deadline* deadline, const CancelToken* cancel,
                          const OnApprovalLink& on_link) {
  return Authentication(session, host, keys, agents, deadline, cancel, on_link).run();
}

}  // namespace cctl::ssh
