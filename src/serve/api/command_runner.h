// How the API runs the commands of the CLI inside the master. The cli layer implements it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/cancel.h"
#include "base/json.h"
#include "ops/fleet/event.h"
#include "ops/state/identity.h"
#include "serve/core/cluster_model.h"

namespace cctl::ops {
struct ReleaseSource;
}

namespace cctl {
struct TeamFiles;
}

namespace cctl::serve {

struct Principal;

inline constexpr char kCheckoutHeader[] = "clusterctl-checkout";
constexpr Millis kLongestLockWait = std::chrono::hours(1);

// What locks, journals and the history show.
ops::Identity identityOfToken(const std::string& token, const std::string& ci_job);

// How a remote clusterctl wants the output.
struct ClientTerminal {
  std::string output = "text";  // as --output
  bool colour = false;
  uint16_t columns = 0;  // 0: no limit
  bool verbose = false;
};

// A command line in parts, so that no value from a request can be read as an option.
struct CommandCall {
  std::vector<std::string> words;       // {"failover", "pause"}
  std::vector<std::string> operands{};  // {"web", "1.0.0"}
  std::vector<std::string> options{};   // {"--force", "--host=host1"}
  // The global options of the same names.
  bool dry_run = false;
  std::string limit{};
  std::string lock_wait{};
  std::optional<ClientTerminal> terminal{};
  std::string ci_job{};
  std::shared_ptr<const ops::ReleaseSource> release{};  // for a dry run, in place of the store's
  std::string checkout{};                               // the client's header kCheckoutHeader
  std::string settings{};  // of a CI job or a team, as JSON; empty: none
  // Checks the token again, for a command that may have waited for its lock.
  std::function<Result<void>(const Inventory&)> authorize{};
  std::function<std::string()> interrupted_by{};  // the token, or ""
  std::shared_ptr<const Principal> reader{};      // of its advice and its output
  std::vector<std::string> services{};            // that the token was authorized for
  std::shared_ptr<const TeamFiles>
      team_files{};  // a team's `settings`, once a master has read them

  std::string text() const;  // as an operator would type it
};

// What the end of a command means.
struct CommandVerdict {
  bool went_through = false;  // it has done, or would do, what it was asked for
  bool met_lock = false;      // it has failed because another operation holds a lock
  std::string summary{};      // "Hosts were unreachable"
};

// Thread-safe.
class CommandRunner {
 public:
  virtual ~CommandRunner() = default;

  // Receives the text of one JSON object, or with a terminal, the output as it is printed. Calls
  // may come from several threads.
  using OnObject = std::function<void(const std::string&)>;
  // Runs the command as with `--yes`, and returns its exit code. `token` is the name that
  // locks, journals and the history show. An error is one that the command did not print.
  [[nodiscard]] virtual Result<int> run(const CommandCall& call, const std::string& token,
                                        ops::EventSink& events, const CancelToken& cancel,
                                        const OnObject& on_object) = 0;
  // What the CLI prints for such an error: {"format", "error", "exit"}.
  virtual Json errorJson(const Error& error) const = 0;
  // `printed` is the command's JSON output, or null if it has only returned an error.
  virtual CommandVerdict verdictOf(int exit, const Json& printed) const = 0;
  // An element of `instances` in the output of `status`. `service` is null if it is not deployed.
  virtual Json instanceJson(const protocol::InstanceStatus& status, const HostName& host,
                            const std::string& address, const ServiceView* service) const = 0;
};

}  // namespace cctl::serve
