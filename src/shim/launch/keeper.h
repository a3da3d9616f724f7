// The parent process of a one-off run. It enforces the timeout, ends all descendants and stores the
// result, so a run does not depend on the supervisor that started it.
#pragma once

#include "base/clock.h"
#include "shim/launch/launcher.h"

namespace cctl::shim {

struct KeeperSettings {
  Millis timeout{0};  // 0: none
  Millis grace{0};    // between SIGTERM and SIGKILL
  // The output is merged into the keeper's stdout, which is a file, and its size is limited.
  bool detached = false;
  // The keeper's stdout is a terminal, which becomes the command's controlling one and its stdin.
  bool terminal = false;
};

struct KeeperFiles {
  int out = -1;
  int err = -1;
  int result = -1;    // held open until the keeper exits; it writes a RunResult there
  int lifeline = -1;  // a pipe; closing it ends a command that is not detached
  // The ends of a pipe to the command's stdin, or -1. The keeper holds the writing one until a byte
  // arrives on `lifeline`, so that a lost connection never looks like the end of the input.
  int input_read = -1;
  int input_write = -1;
};

// Starts a keeper with the user, environment and limits of `command`, which inherits them.
[[nodiscard]] Result<Spawned> startKeeper(const Launcher& launcher, Launch command,
                                          const KeeperSettings& settings, const KeeperFiles& files);

// `clusterctl-shim keep-run`.
[[nodiscard]] Result<void> runKeeper();

}  // namespace cctl::shim
