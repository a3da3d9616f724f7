// What an operation tells while it runs. Operations print nothing; whoever runs them shows this.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "model/core/names.h"

namespace cctl::ops {

enum class OpEventKind {
  kPhase,    // text: "pushing sudoku-solver 1.1.0 to 3 hosts"
  kStep,     // something about one host or instance was done
  kLate,     // a host has not answered for a while
  kWarning,  // goes on, but a person should know
  kFailure,  // a host or an instance failed
};

// Indexed by OpEventKind.
constexpr std::array<std::string_view, 5> kEventKindNames = {"phase", "step", "late", "warning",
                                                             "failure"};

struct OpEvent {
  OpEventKind kind = OpEventKind::kStep;
  std::string subject;  // host or instance; may be empty
  std::string text;
  std::vector<std::string> details;  // e.g. the last output lines
  std::string service{};             // set while several services change side by side
};

// How far a command on several services has come.
struct ServiceProgress {
  std::vector<std::string> running{};  // as in OpEvent::service
  size_t done = 0;
  size_t total = 0;
};

// Called from several threads, one call at a time is not promised: implementations lock.
class EventSink {
 public:
  virtual ~EventSink() = default;
  virtual void onEvent(const OpEvent& event) = 0;
  // A push has sent `sent` of `total` bytes to a host.
  virtual void onTransfer(const std::string& /*host*/, uint64_t /*sent*/, uint64_t /*total*/) {}
  // The same for one of several services that change side by side.
  virtual void onTransferOf(const std::string& /*service*/, const std::string& host, uint64_t sent,
                            uint64_t total) {
    onTransfer(host, sent, total);
  }
  virtual void onProgress(const ServiceProgress& /*progress*/) {}

  void phase(std::string text) { onEvent({OpEventKind::kPhase, "", std::move(text), {}}); }
  void step(std::string subject, std::string text) {
    onEvent({OpEventKind::kStep, std::move(subject), std::move(text), {}});
  }
  void warning(std::string subject, std::string text) {
    onEvent({OpEventKind::kWarning, std::move(subject), std::move(text), {}});
  }
};

}  // namespace cctl::ops
