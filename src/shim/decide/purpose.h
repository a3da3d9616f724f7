// Why the shim starts a process, and how the purposes differ.
#pragma once

#include <utility>

namespace cctl::shim {

enum class Purpose {
  kProgram,
  kJob,
  kPreStart,
  kProbe,
  kReload,
  kPreStop,
  kCheck,
  kRun,  // a deploy hook, or `clusterctl run`
  kRunInside,
  kDump,    // a backup's `dump` or `load`
  kRestic,  // restic, or sqlite3 for a backup
  kTool,    // an alert program, the reload of a view, `haproxy -c`
  kLookup,  // a query of the name service switch
  kForwarder,
};

enum class Place {
  kInstance,  // is the instance: has its control group, its tag and its PID slot
  kInside,    // belongs to a live instance, and is given the PID of its main process
  kBeside,    // has the service's user, files and environment, but needs no instance
  kHost,      // belongs to the shim
};

// What happens to the process if the supervisor ends.
enum class Lifetime {
  kAdopted,  // the next supervisor takes it over
  kKilled,   // its process group is killed
  kKept,     // a keeper enforces its timeout and stores its result
  kFree,     // it runs on without a timeout
};

struct PurposeRules {
  Place place;
  Lifetime lifetime;
  bool verified;  // a program of the release is hashed through the descriptor that is executed
  bool sockets;   // it is passed the listening sockets
};

constexpr PurposeRules rulesOf(Purpose purpose) {
  // clang-format off
  switch (purpose) {               // place             lifetime            verified sockets
    case Purpose::kProgram:   return {Place::kInstance, Lifetime::kAdopted, true,    true};
    case Purpose::kJob:       return {Place::kInstance, Lifetime::kAdopted, true,    true};
    case Purpose::kPreStart:  return {Place::kInstance, Lifetime::kAdopted, true,    false};
    case Purpose::kProbe:     return {Place::kInside,   Lifetime::kKilled,  false,   false};
    case Purpose::kReload:    return {Place::kInside,   Lifetime::kKilled,  true,    false};
    case Purpose::kPreStop:   return {Place::kInside,   Lifetime::kKilled,  true,    false};
    case Purpose::kCheck:     return {Place::kBeside,   Lifetime::kKilled,  true,    false};
    case Purpose::kRun:       return {Place::kBeside,   Lifetime::kKept,    true,    false};
    case Purpose::kRunInside: return {Place::kInside,   Lifetime::kKept,    true,    false};
    case Purpose::kDump:      return {Place::kInside,   Lifetime::kKilled,  true,    false};
    case Purpose::kRestic:    return {Place::kHost,     Lifetime::kKilled,  false,   false};
    case Purpose::kTool:      return {Place::kHost,     Lifetime::kFree,    false,   false};
    case Purpose::kLookup:    return {Place::kHost,     Lifetime::kKilled,  false,   false};
    case Purpose::kForwarder: return {Place::kHost,     Lifetime::kAdopted, false,   false};
  }
  // clang-format on
  std::unreachable();
}

}  // namespace cctl::shim
