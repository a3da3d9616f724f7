// Finds an endpoint that accepts one new connection. It reads nothing from the client, so no byte
// can reach two endpoints.
#pragma once

#include <functional>
#include <list>
#include <optional>

#include "shim/forward/balancer.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

// An established connection to an endpoint.
struct Upstream {
  Fd socket;
  BackendUse backend;
};

// As TcpAddress::source: the address of the client, where the dialer's network can bind it.
inline constexpr char kSourceOfClient[] = "client";

class Dialer {
 public:
  static constexpr Millis kSilentAfter{200};
  // Replaces the kernel's retries, whose pauses would grow to many seconds.
  static constexpr Millis kAttemptLife{2'000};
  static constexpr Millis kLeastAttempt{1'000};  // also after `wait`
  static constexpr size_t kMostAttempts = 4;     // at once
  static constexpr Millis kFirstPause{25};       // after all endpoints have refused
  static constexpr Millis kLongestPause{500};

  // Gets no upstream if `wait` has passed, or if the client has reset its connection. It is called
  // once, from the loop, and may destroy the Dialer.
  using Done = std::function<void(Fd client, std::optional<Upstream> upstream)>;

  // `loop` and `balancer` must outlive it.
  Dialer(EventLoop& loop, Balancer& balancer, Fd client, Millis wait, Done done);
  Dialer(const Dialer&) = delete;
  Dialer& operator=(const Dialer&) = delete;

  void onEndpointsChanged();
  // Ends as if `wait` had passed, but calls `done` at once.
  void giveUp() { finish(std::nullopt); }

 private:
  struct Attempt {
    Upstream upstream;
    SteadyTime began;
    bool silent = false;
    Watch watch{};
  };
  using Attempts = std::list<Attempt>;

  SteadyTime deadline() const;
  void onTimer();
  void onAnswer(Attempts::iterator attempt, uint32_t events);
  void advance();
  bool dialNext();
  int dial(BackendUse& backend);
  void finish(std::optional<Upstream> upstream);

  EventLoop& loop_;
  Balancer& balancer_;
  Fd client_;
  const SteadyTime began_;
  const Millis wait_;
  Done done_;
  uint64_t round_;  // backends that have failed since this mark wait for the next round
  Millis pause_ = kFirstPause;
  Attempts attempts_;  // oldest first; only the newest may not be silent
  Watch client_watch_;
  Timer timer_;
};

}  // namespace cctl::shim
