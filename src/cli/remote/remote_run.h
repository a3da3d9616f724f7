// Has a master run a command, and shows its progress and output as if it ran here.
#pragma once

#include <optional>

#include "cli/context.h"
#include "cli/remote/master_client.h"
#include "cli/remote/token_session.h"
#include "serve/api/remote_command.h"

namespace cctl::cli {

struct Remote {
  MasterClient masters;
  serve::CommandCall call;
  std::optional<TokenSession> session{};  // see tokenSession()
};

// A read or a dry run. `upload_header` is for a dry run of deploy.
[[nodiscard]] Result<int> readThroughMaster(Context& context, Remote& remote,
                                            const std::string& upload_header = "");
// A change starts at most once, whichever masters get the request. Ctrl-C interrupts it.
[[nodiscard]] Result<int> changeThroughMaster(Context& context, Remote& remote);
[[nodiscard]] Result<int> followLogsThroughMaster(Context& context, Remote& remote);
// Repeats a read `number` times, or with 0 until Ctrl-C.
[[nodiscard]] Result<int> watchThroughMaster(Context& context, Remote& remote, Millis interval,
                                             int number);

}  // namespace cctl::cli
