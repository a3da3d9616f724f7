#include "cli/terminal/activities.h"

#include <fmt/format.h>

#include "base/text.h"
#include "cli/terminal/terminal.h"

namespace cctl::cli {
namespace {

std::string withService(const std::string& service, const std::string& words) {
  const bool is_named = words.starts_with(service + "/") || words.starts_with(service + ":");
  return is_named ? words : about(service, words);
}

}  // namespace

void Activities::beginPhase(const std::string& service, std::string text, SteadyTime now) {
  by_service_[service] = {.phase = std::move(text), .since = now};
}

void Activities::setProgress(ops::ServiceProgress progress) {
  if (!progress.running.empty()) by_service_.erase("");
  progress_ = std::move(progress);
}

std::string Activities::lineOf(const std::string& service, const Painter& painter, SteadyTime now) {
  constexpr std::string_view kFrames = "|/-\\";
  Activity& activity = by_service_[service];
  if (activity.phase.empty()) return service.empty() ? "" : "  " + service;
  const auto elapsed = std::chrono::duration_cast<Millis>(now - activity.since);
  const auto turn = static_cast<size_t>(elapsed / kSpinnerFrame);
  // The phase was already printed on a line of its own, so a bar can take its place.
  const std::string bar = activity.transfer.text(now);
  return fmt::format("{} {} {}", kFrames[turn % kFrames.size()],
                     withService(service, bar.empty() ? activity.phase : bar),
                     painter.paint(Style::kDim, humanDuration(elapsed)));
}

std::vector<std::string> Activities::lines(const Painter& painter, size_t most, SteadyTime now) {
  std::vector<std::string> lines;
  const std::vector<std::string>& running = progress_.running;
  for (const std::string& service : running)
    if (lines.size() + 1 < most) lines.push_back(lineOf(service, painter, now));
  if (std::string own = running.empty() ? lineOf("", painter, now) : ""; !own.empty())
    lines.push_back(std::move(own));
  if (progress_.total > 0)
    lines.push_back(
        fmt::format("  {} of {} services done{}", progress_.done, progress_.total,
                    running.empty() ? "" : fmt::format(", {} in progress", running.size())));
  return lines;
}

std::string eventWords(const ops::OpEvent& event) {
  return withService(event.service, about(event.subject, event.text));
}

}  // namespace cctl::cli
