#include "shim/decide/reports.h"

#include <cstring>

namespace cctl::shim {

protocol::Event eventAbout(const GenerationId& id, protocol::EventKind kind, std::string text,
                           const protocol::Caller& caller) {
  protocol::Event event;
  event.kind = kind;
  event.service = id.ref.service;
  event.index = id.ref.index;
  event.generation = id.generation;
  event.text = std::move(text);
  event.by = caller.by;
  event.reason = caller.reason;
  return event;
}

protocol::Event lostExitEvent(const GenerationId& id, const std::string& version,
                              protocol::ExitReport report, bool is_crash) {
  protocol::Event event = eventAbout(id, protocol::EventKind::kLost,
                                     "ended while the process of the shim that would have been "
                                     "told was not running; its status is not known");
  event.version = version;
  if (is_crash) event.alert = protocol::AlertKind::kCrash;
  event.pid = report.pid;
  event.exit = std::move(report);
  return event;
}

std::string describeExit(const protocol::ExitReport& report) {
  std::string end = "ended; its status is not known";
  if (report.exit_status) {
    end = fmt::format("exit status {}", *report.exit_status);
  } else if (report.signal) {
    const char* name = ::sigabbrev_np(*report.signal);
    end = fmt::format("signal {} ({}){}", *report.signal, name ? name : "?",
                      report.core ? ", core dumped" : "");
  }
  if (report.out_of_memory) end += ", out of memory";
  return report.stopped_for.empty() ? end : end + ", stopped by the shim: " + report.stopped_for;
}

}  // namespace cctl::shim
