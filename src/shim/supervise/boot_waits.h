// Ends the waits of decide/boot_order.h. It stores nothing: each generation's record has the time
// of the boot, so a new supervisor goes on with the same limits.
#pragma once

#include <map>
#include <string>

#include "shim/supervise/generations.h"
#include "shim/supervise/guests.h"

namespace cctl::shim {

class BootWaits {
 public:
  // The references must outlive it.
  BootWaits(const Platform& platform, Generations& generations, const Guests& guests)
      : platform_(platform), generations_(generations), guests_(guests) {}

  // Call it after each change of a generation.
  void onChange(const Generation& generation);
  // Such as "waits for db/0 after the boot"; empty if it does not wait.
  std::string noteOf(const Generation& generation) const;

 private:
  void follow();

  const Platform& platform_;
  Generations& generations_;
  const Guests& guests_;
  std::map<GenerationId, std::string> notes_;  // of all that wait
  Timer timer_;
};

}  // namespace cctl::shim
