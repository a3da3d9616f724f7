// Looking at what is on a host: output, journal, digests.
#pragma once

#include <functional>

#include "ops/core/operation.h"
#include "protocol/events.h"
#include "protocol/log_files.h"
#include "protocol/logs.h"
#include "protocol/releases.h"

namespace cctl::ops {

// Gets each item of a request with `window` that marks the present or the end of the window. The
// shim goes on once it has returned.
using OnLogMark = std::function<void(const protocol::LogsItem&)>;

// The frames of one `logs` request, over as many connections as it takes. Lines are given on only
// once the position behind them has come: a connection that ends between the two repeats the lines.
class PositionedLines {
 public:
  // The first two must outlive it. `request.from` is kept where the next connection has to go on.
  PositionedLines(protocol::LogsRequest& request,
                  const std::function<void(std::string_view)>& on_bytes, OnLogMark on_mark = {})
      : request_(request), on_bytes_(on_bytes), on_mark_(std::move(on_mark)) {}
  [[nodiscard]] Result<void> onFrame(const protocol::Frame& frame);
  // Whether the last frame has ended a window.
  bool shimWaits() const { return shim_waits_; }

 private:
  protocol::LogsRequest& request_;
  const std::function<void(std::string_view)>& on_bytes_;
  const OnLogMark on_mark_;
  std::string held_;
  bool shim_waits_ = false;
};

// Lines "TIME STREAM TEXT\n" as the shim kept them, in chunks that may cut a line. Blocks until the
// end; with `follow`, until cancelled or the instance is gone: a connection that is lost, or a shim
// that is upgraded, is said as a warning, and the stream goes on where it was once the host answers
// again. `on_bytes` is called on this thread. The host must have been begun.
[[nodiscard]] Result<void> streamLogs(HostPool& fleet, const HostName& host,
                                      protocol::LogsRequest request,
                                      const std::function<void(std::string_view)>& on_bytes,
                                      const OnLogMark& on_mark = {});

// A program's own log files, by the same rules. `lines` are whole lines, and may be empty.
using OnLogFilePart = std::function<void(const protocol::LogFilePart&, std::string_view lines)>;
[[nodiscard]] Result<void> streamLogFiles(HostPool& fleet, const HostName& host,
                                          protocol::LogFilesRequest request,
                                          const OnLogFilePart& on_part);

// Oldest first. The same rules.
[[nodiscard]] Result<void> streamEvents(
    HostPool& fleet, const HostName& host, protocol::EventsRequest request,
    const std::function<void(const protocol::Event&)>& on_event);

// Rehashes all that is installed and running of a service (of all when empty): slow on purpose.
[[nodiscard]] Result<std::vector<protocol::VerifyItem>> verifyHost(HostConnection& host,
                                                                   const std::string& service,
                                                                   const CancelToken* cancel);

}  // namespace cctl::ops
