#include "shim/supervise/guests.h"

#include <algorithm>
#include <utility>

namespace cctl::shim {
namespace {

using protocol::InstanceRef;

constexpr Millis kHoldPoll{100};

// It has a process, or will get one without asking again.
bool isAtWorkOnData(const Generation& one) {
  const Phase phase = one.state().phase;
  return !one.state().atRest() && phase != Phase::kBackoff && phase != Phase::kScheduled &&
         !one.isParked() && !one.state().awaits_dependencies;
}

}  // namespace

void Guests::begin() {
  has_begun_ = true;
  followSoon();
}

void Guests::onLoad(const Generation& generation) {
  has_users_ = has_users_ || !dataUsesOf(platform_.root, generation.spec()).empty();
}

void Guests::followSoon(Millis delay) {
  if (has_users_ || !holds_.empty()) timer_ = platform_.loop.after(delay, [this] { follow(); });
}

Guests::Hold Guests::hold(const InstanceRef& owner, DataAccess access,
                          std::function<void()> on_stopped) {
  auto state = std::make_shared<HoldState>(HoldState{owner, access, std::move(on_stopped)});
  holds_.push_back(state);
  followSoon();
  return state;
}

OwnerState Guests::stateOf(const InstanceRef& owner) const {
  InstanceRecord* record = platform_.storage.find(owner);
  const GenerationRecord* current = record != nullptr ? record->find(record->current) : nullptr;
  OwnerState state{.is_here = record != nullptr,
                   .in_handover = record != nullptr ? record->in_handover
                                                    : platform_.storage.hasHandoverMark(owner),
                   .waits = current != nullptr && current->waits,
                   .held = has_begun_ ? DataAccess::kOpen : DataAccess::kPaused};
  for (const auto& weak : holds_)
    if (const auto one = weak.lock(); one && one->owner == owner)
      state.held = std::max(state.held, one->access);
  return state;
}

DataAccess Guests::accessOf(const protocol::GenerationSpec& spec) const {
  DataAccess access = DataAccess::kOpen;
  for (const DataUse& use : dataUsesOf(platform_.root, spec))
    access = std::max(access, accessFor(use, stateOf(use.owner)));
  return access;
}

std::string Guests::whyClosed(const protocol::GenerationSpec& spec) const {
  for (const DataUse& use : dataUsesOf(platform_.root, spec)) {
    const OwnerState owner = stateOf(use.owner);
    if (accessFor(use, owner) != DataAccess::kClosed) continue;
    return fmt::format(
        "waits for the data of {}, which {}; see 'clusterctl status {}'", instanceName(use.owner),
        owner.waits                           ? "has not been started again"
        : owner.in_handover && !owner.is_here ? "has left this host"
                                              : "has been stopped for a move, a restore or a copy",
        use.owner.service);
  }
  return "";
}

std::vector<const Generation*> Guests::of(const InstanceRef& owner) const {
  std::vector<const Generation*> guests;
  for (const Generation* one : generations_.all())
    if (!one->spec().data_of.empty() && one->spec().dataOwner() == owner && !one->state().atRest())
      guests.push_back(one);
  return guests;
}

bool Guests::endsRunOf(const protocol::GenerationSpec& spec) const {
  return std::ranges::any_of(dataUsesOf(platform_.root, spec), [&](const DataUse& use) {
    const OwnerState owner = stateOf(use.owner);
    return accessFor(use, owner) == DataAccess::kClosed && !keepsRun(use, owner);
  });
}

bool Guests::areStoppedFor(const HoldState& hold) const {
  const OwnerState owner{.held = hold.access};
  for (const Generation* one : generations_.all())
    for (const DataUse& use : dataUsesOf(platform_.root, one->spec()))
      if (use.owner == hold.owner && accessFor(use, owner) != DataAccess::kOpen &&
          isAtWorkOnData(*one) && !(one->spec().schedule && keepsRun(use, owner)))
        return false;
  return true;
}

void Guests::follow() {
  std::erase_if(holds_, [](const auto& one) { return one.expired(); });
  if (!holds_.empty()) followSoon(kHoldPoll);  // nothing reports the end of a hold
  std::vector<GenerationId> ids;               // an answer to a request may remove generations
  for (const Generation* one : generations_.all()) ids.push_back(one->id());
  for (const GenerationId& id : ids) {
    Generation* one = generations_.find(id);
    if (one == nullptr) continue;
    const DataAccess access = accessOf(one->spec());
    if (access == DataAccess::kOpen || one->isParked())
      one->unpark();
    else if (isAtWorkOnData(*one) && !one->state().isEnding() &&
             (!one->spec().schedule || endsRunOf(one->spec())))
      one->park();
  }
  for (const auto& weak : std::vector(holds_))
    if (const auto one = weak.lock(); one && one->on_stopped && areStoppedFor(*one))
      std::exchange(one->on_stopped, {})();
}

}  // namespace cctl::shim
