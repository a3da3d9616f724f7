// The seal that closes the built-in registry while its data lives in etcd (docs/etcd.md). A sealed
// membership lists the same acceptors under host names that no inventory can contain, so no
// command of any version reaches a quorum. Only a migration maps the names back.
#pragma once

#include <string>

#include "registry/quorum_registers.h"

namespace cctl::registry {

// Both are idempotent.
std::string sealedName(const std::string& host);
std::string unsealedName(const std::string& host);

bool isSealed(const Membership& membership);
// Whether a migration to the built-in engine created it and has not opened it. Sealing an open
// registry is a membership change, so only such a target is sealed in its first epoch.
bool isUnopened(const Membership& membership);
// kBadInput, with the way forward, if the membership is sealed.
[[nodiscard]] Result<void> refuseSealed(const Membership& membership);

// Links that also reach the members of a sealed registry. They send nothing in an epoch after
// `last`, so a migration that has stalled cannot undo the seal of a later one.
class UnsealingLinks final : public AcceptorLinks {
 public:
  explicit UnsealingLinks(AcceptorLinks& links, std::optional<Epoch> last = std::nullopt)
      : links_(links), last_(last) {}

  void send(const std::string& host, const AcceptorRequest& request, OnReply on_reply) override;
  // It asks again, because a migration changes the answer.
  void identify(const std::string& host, OnReply on_reply) override {
    send(host, {}, std::move(on_reply));
  }
  bool isConnecting(const std::string& host) override {
    return links_.isConnecting(unsealedName(host));
  }
  void tellLate() override { links_.tellLate(); }

 private:
  AcceptorLinks& links_;
  const std::optional<Epoch> last_;
};

}  // namespace cctl::registry
