// Sends requests to whichever master answers, and repeats them after a lost connection.
#pragma once

#include "base/json.h"
#include "http/client.h"
#include "ops/fleet/event.h"

namespace cctl::cli {

// Pure. The URLs of CLUSTERCTL_SERVER, without a final '/'. kUsage for one that is invalid, or that
// would send the token over the network unencrypted.
[[nodiscard]] Result<std::vector<std::string>> parseServerUrls(const std::string& text);

struct MasterRequest {
  // Called for each attempt, with whether an earlier one may have arrived. The result's `url` is
  // the part after /api/v1/. It must be safe to repeat.
  std::function<Result<http::ClientRequest>(bool)> make;
  const CancelToken* cancel = nullptr;
  bool is_stream = false;   // the answer is a WorkStream, whose progress is shown
  bool is_endless = false;  // it may resume any number of times
  std::function<void(std::string_view)> on_output{};
};

class MasterClient {
 public:
  MasterClient(std::vector<std::string> urls, std::string token, ops::EventSink& events);

  // The answer, or the event `end` of a stream. A master's error keeps its code. kUnknownOutcome if
  // a request that is no stream may have arrived, but no master answered.
  [[nodiscard]] Result<Json> send(const MasterRequest& request);
  // kUnreachable unless a master answers. A proxy's 502 leaves it open whether a request has
  // arrived, so a change is sent only after this.
  [[nodiscard]] Result<void> checkReachable(const CancelToken& cancel);

 private:
  struct Attempt;
  Attempt attempt(const MasterRequest& request, http::ClientRequest message);

  const std::vector<std::string> urls_;
  const std::string token_;
  ops::EventSink& events_;
  http::Client client_;
  size_t current_ = 0;
  bool was_reached_ = false;  // until then, each master is tried only once
};

}  // namespace cctl::cli
