#include "model/core/signals.h"

#include <charconv>
#include <csignal>
#include <optional>
#include <utility>

#include "model/core/problem.h"
#include "model/core/utf8.h"

namespace cctl {
namespace {

constexpr std::pair<std::string_view, int> kSignals[] = {
    {"HUP", SIGHUP},       {"INT", SIGINT},   {"QUIT", SIGQUIT},   {"ILL", SIGILL},
    {"TRAP", SIGTRAP},     {"ABRT", SIGABRT}, {"BUS", SIGBUS},     {"FPE", SIGFPE},
    {"KILL", SIGKILL},     {"USR1", SIGUSR1}, {"SEGV", SIGSEGV},   {"USR2", SIGUSR2},
    {"PIPE", SIGPIPE},     {"ALRM", SIGALRM}, {"TERM", SIGTERM},   {"CHLD", SIGCHLD},
    {"CONT", SIGCONT},     {"STOP", SIGSTOP}, {"TSTP", SIGTSTP},   {"TTIN", SIGTTIN},
    {"TTOU", SIGTTOU},     {"URG", SIGURG},   {"XCPU", SIGXCPU},   {"XFSZ", SIGXFSZ},
    {"VTALRM", SIGVTALRM}, {"PROF", SIGPROF}, {"WINCH", SIGWINCH}, {"IO", SIGIO},
    {"PWR", SIGPWR},       {"SYS", SIGSYS},
};

constexpr int kMaxSignal = 64;            // the last real-time signal on Linux
constexpr int kFirstRealTimeSignal = 34;  // as glibc and Docker count

// "RTMIN", "RTMIN+3", "RTMAX-1" or "RTMAX".
std::optional<int> realTimeNumberOf(std::string_view name) {
  for (int offset = 0; offset <= kMaxSignal - kFirstRealTimeSignal; ++offset) {
    if (name == (offset == 0 ? "RTMIN" : fmt::format("RTMIN+{}", offset)))
      return kFirstRealTimeSignal + offset;
    if (name == (offset == 0 ? "RTMAX" : fmt::format("RTMAX-{}", offset)))
      return kMaxSignal - offset;
  }
  return std::nullopt;
}

std::optional<int> numberOf(std::string_view name) {
  int number = 0;
  const auto [end, error] = std::from_chars(name.data(), name.data() + name.size(), number);
  if (error == std::errc() && end == name.data() + name.size())
    return number >= 1 && number <= kMaxSignal ? std::optional(number) : std::nullopt;
  if (name.substr(0, 3) == "SIG") name.remove_prefix(3);
  for (const auto& [known, value] : kSignals)
    if (known == name) return value;
  return realTimeNumberOf(name);
}

}  // namespace

Result<int> parseSignal(std::string_view text) {
  if (const auto number = numberOf(text)) return *number;
  const std::string nearest = nearestSpelling(text, signalNames());
  return fail(Code::kBadInput, "\"{}\" is not a signal; {}", printable(text),
              nearest.empty() ? "write like TERM or INT" : "did you mean " + nearest + "?");
}

std::string signalName(int number) {
  for (const auto& [name, value] : kSignals)
    if (value == number) return std::string(name);
  return std::to_string(number);
}

std::vector<std::string> signalNames() {
  std::vector<std::string> names;
  for (const auto& [name, value] : kSignals) names.emplace_back(name);
  return names;
}

}  // namespace cctl
