#include "ops/queries/primary_follower.h"

namespace cctl::ops {
namespace {

constexpr Millis kTunnelAsksEvery{500};

}  // namespace

PrimaryFollower::PrimaryFollower(HostPool& hosts, ServiceDialer& dialer, int index)
    : hosts_(hosts),
      dialer_(dialer),
      closed_(hosts.cancel()),
      term_{index, std::make_shared<CancelToken>(&closed_)},
      watcher_([this] {
        while (hosts_.runtime().sleep(kTunnelAsksEvery, &closed_)) std::ignore = refresh();
      }) {}

// One question at a time, so that no late answer replaces a newer one.
Result<PrimaryFollower::Term> PrimaryFollower::refresh() {
  const std::lock_guard lock(mutex_);
  CCTL_TRY(const int index, dialer_.findPrimary());
  if (index != term_.index)
    std::exchange(term_, {index, std::make_shared<CancelToken>(&closed_)}).ended->cancel();
  return term_;
}

Result<ServiceDialer::Dialed> PrimaryFollower::dial() {
  for (const Deadline end = Deadline::in(ServiceLink().wait);;) {
    const Result<Term> term = refresh();
    auto dialed = term.and_then([&](const Term& one) { return dialer_.dial(one.index); });
    if (dialed) dialed->deposed = term->ended;
    if (dialed || end.passed()) return dialed;
    CCTL_CHECK(hosts_.runtime().sleep(kTunnelAsksEvery, &closed_));
  }
}

}  // namespace cctl::ops
