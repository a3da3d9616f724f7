// Stops the users of an instance's data while it is closed or paused, and starts them afterwards.
//
// It stores nothing. The owner's handover mark is the durable part, so a guest stays down through a
// crash or a reboot for exactly as long as its owner does.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "shim/decide/guest_rules.h"
#include "shim/supervise/generations.h"

namespace cctl::shim {

class Guests {
 public:
  // Keeps an owner's data closed or paused until its last copy is destroyed.
  using Hold = std::shared_ptr<void>;

  // Both must outlive it.
  Guests(const Platform& platform, Generations& generations)
      : platform_(platform), generations_(generations) {}

  // No guest starts before this, which follows the recovery of all owners.
  void begin();
  void onLoad(const Generation& generation);
  // Call it after each change of a generation or a handover mark.
  void followSoon(Millis delay = Millis(0));

  // `on_stopped` is called once, from the loop, when no affected user has a process any more.
  [[nodiscard]] Hold hold(const protocol::InstanceRef& owner, DataAccess access,
                          std::function<void()> on_stopped);

  DataAccess accessOf(const protocol::GenerationSpec& spec) const;
  // Empty unless its access is closed.
  std::string whyClosed(const protocol::GenerationSpec& spec) const;
  // The generations that name this owner with `data_of`, and are not at rest.
  std::vector<const Generation*> of(const protocol::InstanceRef& owner) const;

 private:
  struct HoldState {
    protocol::InstanceRef owner;
    DataAccess access;
    std::function<void()> on_stopped;
  };

  OwnerState stateOf(const protocol::InstanceRef& owner) const;
  bool endsRunOf(const protocol::GenerationSpec& spec) const;
  bool areStoppedFor(const HoldState& hold) const;
  void follow();

  const Platform& platform_;
  Generations& generations_;
  std::vector<std::weak_ptr<HoldState>> holds_;
  bool has_begun_ = false;
  bool has_users_ = false;
  Timer timer_;
};

}  // namespace cctl::shim
