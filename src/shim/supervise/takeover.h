// Takes over from the last supervisor: gathers the evidence for decide/recovery.h, and carries out
// its plans.
#pragma once

#include <set>

#include "shim/supervise/generations.h"

namespace cctl::shim {

class Takeover {
 public:
  // Both must outlive it.
  Takeover(const Platform& platform, Generations& generations)
      : platform_(platform),
        storage_(platform.storage),
        driver_(platform.driver),
        generations_(generations) {}

  // Call it once, with the state loaded.
  void begin();
  // A live process whose spec cannot be read is left alone for now. These try it again, because a
  // request must not pass it over.
  [[nodiscard]] Result<void> retry(const protocol::InstanceRef& ref);
  void retryAll();
  void onLoad(Generation& generation);
  // Starts a generation as a boot does. `lost_process`: its last one ended, and nobody knows how.
  static void resume(Generation& generation, bool lost_process = false);

 private:
  std::vector<GenerationId> recorded() const;
  void refillSlots();
  void keepLiveGenerations();
  void recoverSockets();
  void recoverAll();
  void recover(const GenerationId& id);
  void recoverLoaded(Generation& generation);
  void recoverWithoutSpec(const GenerationId& id, const Error& why);
  Evidence evidenceFor(const GenerationId& id) const;
  ProcessExit missedExit(Generation& generation, const ProcessRecord& process, bool is_newest);
  void awaitVolumes();
  void startUnconfirmed();

  const Platform& platform_;
  Storage& storage_;
  Driver& driver_;
  Generations& generations_;
  Boot boot_ = Boot::kSame;
  std::set<GenerationId> unread_;
  std::set<GenerationId> unmounted_;  // their files are absent, along with the instance's data
  Timer volume_timer_;
  Timer retry_timer_;
  Timer repair_timer_;
  Timer confirm_timer_;
};

}  // namespace cctl::shim
