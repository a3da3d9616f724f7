#include "cli/terminal/transfer.h"

#include <fmt/format.h>

#include <algorithm>

namespace cctl::cli {

void TransferMeter::update(const std::string& host, uint64_t sent, uint64_t total, SteadyTime now) {
  if (!start_) start_ = now;
  hosts_[host] = {std::min(sent, total), total};
}

std::string TransferMeter::text(SteadyTime now) const {
  constexpr uint64_t kBarWidth = 20;
  Bytes sum;
  for (const auto& [host, bytes] : hosts_) {
    sum.sent += bytes.sent;
    sum.total += bytes.total;
  }
  if (sum.total == 0) return {};
  std::string bar(sum.sent * kBarWidth / sum.total, '=');
  bar += '>';
  bar.resize(kBarWidth, ' ');
  std::string text = fmt::format("[{}] {} of {}", bar, humanSize(sum.sent), humanSize(sum.total));
  const auto elapsed = std::chrono::duration_cast<Millis>(now - *start_).count();
  if (elapsed > 0)
    text += fmt::format(", {}/s", humanSize(sum.sent * 1000 / static_cast<uint64_t>(elapsed)));
  const auto percent = [](const Bytes& bytes) {
    return bytes.total == 0 ? 100 : bytes.sent * 100 / bytes.total;
  };
  const auto& [slowest, its] =
      *std::ranges::min_element(hosts_, {}, [&](const auto& one) { return percent(one.second); });
  if (percent(its) + 10 <= percent(sum)) text += fmt::format(", {} at {}%", slowest, percent(its));
  return text;
}

}  // namespace cctl::cli
