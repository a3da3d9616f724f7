// Real acceptors in memory, and a way to kill or stall a command at any of its effects.
#pragma once

#include <doctest/doctest.h>

#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "base/digest.h"
#include "registry/acceptor.h"
#include "registry/seal.h"

namespace cctl::test::registry_hosts {

template <typename T>
T must(Result<T> result) {
  INFO((result ? std::string() : result.error().message));
  REQUIRE(result.has_value());
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

template <typename T>
Code codeOf(const Result<T>& result) {
  REQUIRE_FALSE(result.has_value());
  return result.error().code;
}

inline bool isEffect(const registry::AcceptorRequest& request) {
  using Act = registry::AcceptorAct;
  return request.act == Act::kPrepare || request.act == Act::kAccept ||
         request.act == Act::kInstall || request.act == Act::kDiscard;
}

inline registry::QuorumOptions optionsFor(std::vector<std::string> members) {
  return {.cluster = "demo",
          .hosts = std::move(members),
          .others = {},
          .operation = Millis(120'000),
          .timing = {Millis(120'000), Millis(1), Millis(1), 1}};
}

// A host exists, with an empty disk, from the first request to it.
class MemoryHosts final : public registry::AcceptorLinks {
 public:
  void send(const std::string& host, const registry::AcceptorRequest& request,
            OnReply on_reply) override {
    on_reply(answer(host, request));
  }
  void identify(const std::string& host, OnReply on_reply) override {
    send(host, {}, std::move(on_reply));
  }

  Result<registry::AcceptorReply> answer(const std::string& host,
                                         const registry::AcceptorRequest& request = {}) {
    const std::lock_guard lock(mutex_);
    if (down.contains(host) || host != registry::unsealedName(host))
      return fail(Code::kUnreachable, "{}: no route", host);
    if (request.act == registry::AcceptorAct::kAccept && lost_values[host]-- > 0)
      return fail(Code::kUnreachable, "{}: connection lost", host);
    const auto [at, is_new] = acceptors_.try_emplace(host, [] { return randomHex(16); });
    if (is_new) (void)at->second.beginLife({});
    return at->second.handle(request, {}).reply;
  }
  void wipe(const std::string& host) { acceptors_.erase(host); }

  std::set<std::string> down;
  std::map<std::string, int> lost_values;  // by host, how many of the next ones do not arrive

 private:
  std::mutex mutex_;
  std::map<std::string, registry::Acceptor> acceptors_;
};

// The links of one command. It is killed just before an effect, or stalls there during `meanwhile`.
class Interruption final : public registry::AcceptorLinks {
 public:
  Interruption(MemoryHosts& hosts, int effect, std::function<void()> meanwhile = {})
      : hosts_(hosts), effects_left_(effect), meanwhile_(std::move(meanwhile)) {}

  // Whether the command lives to send a request.
  bool allows(bool is_effect) {
    const std::lock_guard lock(mutex_);
    if (is_effect && effects_left_-- == 0 && meanwhile_) meanwhile_();
    return effects_left_ >= 0 || meanwhile_;
  }
  bool hasHappened() {
    const std::lock_guard lock(mutex_);
    return effects_left_ < 0;
  }

  void send(const std::string& host, const registry::AcceptorRequest& request,
            OnReply on_reply) override {
    if (!allows(isEffect(request))) return on_reply(fail(Code::kUnreachable, "killed"));
    hosts_.send(host, request, std::move(on_reply));
  }
  void identify(const std::string& host, OnReply on_reply) override {
    send(host, {}, std::move(on_reply));
  }

 private:
  MemoryHosts& hosts_;
  std::mutex mutex_;
  int effects_left_;
  const std::function<void()> meanwhile_;
};

}  // namespace cctl::test::registry_hosts
