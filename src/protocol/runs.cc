#include "protocol/runs.h"

#include <array>

#include "protocol/define.h"

namespace cctl::protocol {

static auto enumNames(RunEnd) {
  using Name = std::pair<RunEnd, std::string_view>;
  return std::array{Name{RunEnd::kExited, "exited"}, Name{RunEnd::kSignaled, "signaled"},
                    Name{RunEnd::kTimedOut, "timed-out"}, Name{RunEnd::kLost, "lost"}};
}

CCTL_DESCRIBE(TerminalSize) { v("rows", m.rows), v("columns", m.columns); }
CCTL_DESCRIBE(RunTerminal) { v("size", m.size), v("type", m.type); }
CCTL_DESCRIBE(RunRequest) {
  v("id", m.id), v("spec", m.spec), v("argv", m.argv), v.maybe("timeout", m.timeout);
  v.maybe("detached", m.detached), v("caller", m.caller);
  v.maybe("input", m.input), v.maybe("terminal", m.terminal), v.maybe("inside", m.inside);
  v.maybe("watches_input", m.watches_input);
}
CCTL_DESCRIBE(RunInputRequest) { v("service", m.service), v("id", m.id); }
CCTL_DESCRIBE(RunResizeRequest) { v("service", m.service), v("id", m.id), v("size", m.size); }
CCTL_DESCRIBE(JobRunRequest) {
  v("instance", m.instance), v("caller", m.caller), v.maybe("arguments", m.arguments);
}
CCTL_DESCRIBE(JobRunReply) { v("started", m.started); }
CCTL_DESCRIBE(RunAwaitRequest) { v("service", m.service), v("id", m.id); }
CCTL_DESCRIBE(RunResult) {
  v("end", m.end), v("exit_status", m.exit_status), v.maybe("signal", m.signal);
  v("took", m.took), v.maybe("last_lines", m.last_lines), v.maybe("tried_input", m.tried_input);
}

CCTL_DEFINE_REQUEST(RunRequest, "run", kNewWork)
CCTL_DEFINE_REQUEST(RunAwaitRequest, "run-await", kNone)
CCTL_DEFINE_REQUEST(RunInputRequest, "run-input", kNone)
CCTL_DEFINE_REQUEST(RunResizeRequest, "run-resize", kNone)
CCTL_DEFINE_REQUEST(JobRunRequest, "job-run", kNewWork)
CCTL_DEFINE_REPLY(JobRunReply)
CCTL_DEFINE_REPLY(RunResult)

}  // namespace cctl::protocol
