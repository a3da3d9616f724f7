#include "registry/batch_read.h"

#include <algorithm>
#include <utility>

namespace cctl::registry {

BatchRead::BatchRead(const ReadSet& wanted, View& view, Timing timing, size_t at_once)
    : view_(view), timing_(timing), at_once_(at_once), to_write_(wanted.to_write) {
  for (const std::string& prefix : wanted.prefixes)
    running_.emplace(begun_++, Part{Listing(prefix, view, timing)});
  for (const std::string& key : wanted.keys)
    if (awaitsListing(key, wanted))
      unconfirmed_.insert(key);
    else
      want(key);
}

bool BatchRead::awaitsListing(const std::string& key, const ReadSet& wanted) const {
  return !to_write_.contains(key) && view_.known.find(key).state &&
         std::ranges::any_of(view_.ageless_prefixes, [&](const std::string& prefix) {
           return key.starts_with(prefix) && wanted.prefixes.contains(prefix);
         });
}

void BatchRead::confirmOrWant(const Listing& listing, const std::string& key) {
  const KnownRegisters::Entry known = view_.known.find(key);
  if (!view_.ageless_prefixes.contains(listing.prefix()) || !known.state ||
      !listing.confirms(key, known.accepted))
    return want(key);
  if (!keys_.insert(key).second) return;
  Outcome& outcome = outcomes_[key];
  outcome.kind = Outcome::Kind::kDone;
  outcome.state = *known.state;
  outcome.ballot = known.accepted;
}

void BatchRead::want(const std::string& key) {
  if (keys_.insert(key).second) waiting_.push_back(key);
}

void BatchRead::collect(const Operation& read) {
  if (read.outcome().kind == Outcome::Kind::kDone)
    outcomes_[read.goal().key] = read.outcome();
  else
    failure_ = read.outcome().why;
}

void BatchRead::collect(const Listing& listing) {
  if (listing.failed()) {
    failure_ = listing.why();
    return;
  }
  for (const std::string& key : listing.present()) confirmOrWant(listing, key);
  for (const std::string& key : unconfirmed_)
    if (key.starts_with(listing.prefix())) confirmOrWant(listing, key);
}

template <typename Event>
void BatchRead::feed(Parts::iterator part, const Event& event) {
  Actions actions = std::visit(event, part->second.machine);
  if (actions.wake) part->second.wake = *actions.wake;
  for (Send& send : actions.sends) {
    askers_[send.request.id] = part->first;
    sends_.push_back(std::move(send));
  }
  if (!std::visit([](const auto& machine) { return machine.finished(); }, part->second.machine))
    return;
  std::visit([this](const auto& machine) { this->collect(machine); }, part->second.machine);
  running_.erase(part);
}

template <typename Event>
Actions BatchRead::feedDue(SteadyTime due, SteadyTime now, const Event& event) {
  for (auto next = running_.begin(); next != running_.end() && !failure_;)
    if (const auto part = next++; part->second.wake <= due) feed(part, event);
  return proceed(now);
}

Actions BatchRead::proceed(SteadyTime now) {
  for (; !failure_ && !waiting_.empty() && running_.size() < at_once_; waiting_.pop_front()) {
    const Goal goal{
        Goal::Kind::kRead, waiting_.front(), 0, {}, {}, to_write_.contains(waiting_.front())};
    feed(running_.emplace(begun_++, Part{Operation(goal, view_, timing_)}).first,
         [&](auto& machine) { return machine.start(now); });
  }
  Actions actions;
  actions.sends = std::exchange(sends_, {});
  for (const auto& [number, part] : running_)
    actions.wake = std::min(actions.wake.value_or(part.wake), part.wake);
  return actions;
}

Actions BatchRead::start(SteadyTime now) {
  return feedDue(SteadyTime::max(), now, [&](auto& machine) { return machine.start(now); });
}

Actions BatchRead::onReply(const std::string& acceptor, const AcceptorReply& reply,
                           SteadyTime now) {
  const auto asker = askers_.find(reply.id);
  const auto part = asker == askers_.end() ? running_.end() : running_.find(asker->second);
  if (part == running_.end()) return {};
  feed(part, [&](auto& machine) { return machine.onReply(acceptor, reply, now); });
  return proceed(now);
}

Actions BatchRead::onLost(const std::string& acceptor, SteadyTime now) {
  return feedDue(SteadyTime::max(), now,
                 [&](auto& machine) { return machine.onLost(acceptor, now); });
}

Actions BatchRead::onTimer(SteadyTime now) {
  return feedDue(now, now, [&](auto& machine) { return machine.onTimer(now); });
}

Actions BatchRead::giveUp(SteadyTime now) {
  return feedDue(SteadyTime::max(), now, [&](auto& machine) { return machine.giveUp(now); });
}

}  // namespace cctl::registry
