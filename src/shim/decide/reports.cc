#include "shim/decide/reports.h"

#include <algorithm>
#include <cstring>

#include "model/core/auto_account.h"
#include "protocol/generation_spec.h"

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

std::string explainDenial(const protocol::GenerationSpec& spec, const protocol::StartReply& reply) {
  using Words = std::initializer_list<const char*>;
  std::vector<std::string> lines = reply.exit ? reply.exit->last_lines : std::vector<std::string>();
  lines.push_back(reply.problem);
  const auto says = [&](Words errors, Words paths = {""}) {
    return std::ranges::any_of(lines, [&](const std::string& line) {
      const auto has = [&](const char* word) {
        return ::strcasestr(line.c_str(), word) != nullptr;
      };
      return std::ranges::any_of(errors, has) && std::ranges::any_of(paths, has);
    });
  };
  const Words missing = {"No such file", "ENOENT", "not found", "not exist",
                         "Directory nonexistent"};
  const bool is_strict = spec.sandbox == Sandbox::kStrict;
  if (is_strict &&
      (says({"Read-only file system", "EROFS"}) || says(missing, {"/home/", "/root/"})))
    return "`sandbox: strict` hides homes, and lets it write only to its own directories; `mounts` "
           "opens another path, and `sandbox: basic` all of them";
  if (spec.sandbox != Sandbox::kOff &&
      says(missing, {" /tmp/", "'/tmp/", "\"/tmp/", ":/tmp/", "(/tmp/", "/var/tmp/", "/dev/shm/"}))
    return "its sandbox has its own /tmp, /var/tmp and /dev/shm; `mounts` shows a directory of the "
           "host there, and `sandbox: off` all of them";
  if (is_strict && says({"Operation not permitted", "EPERM", "no new privileges"}))
    return "`sandbox: strict` denies some system calls, and set-user-ID programs; `setuid: true` "
           "allows those programs, and `sandbox: basic` both";
  if (isAutoAccount(spec.user) && says({"Permission denied", "EACCES"}))
    return fmt::format("it runs as {}, an account of its own; give that access, or set `user`",
                       spec.user);
  return "";
}

}  // namespace cctl::shim
