#include "ops/ingress/peaks.h"

#include <fmt/format.h>

#include <algorithm>

namespace cctl::ops {
namespace {

constexpr double kPeakFactor = 3;
constexpr double kLeastPeakRate = 10;  // requests per second
constexpr size_t kPointsOfPeak = 3;    // its errors are still listed for a while after it

// The median rate of the times in which nearly all requests got a good answer.
std::optional<double> usualRequestRate(const std::vector<protocol::TrafficPoint>& history) {
  std::vector<double> rates;
  for (const auto& [at, rate] : history)
    if (rate.requests > 0 && rate.answers - rate.errors >= 0.9 * rate.requests)
      rates.push_back(rate.requests);
  if (rates.empty()) return std::nullopt;
  std::ranges::sort(rates);
  return rates[(rates.size() - 1) / 2];
}

// The answers of the servers that get requests or fail, and so not of those that were replaced.
// Successes of any age count, because in a long peak every client may leave before its answer.
protocol::Answers answersUnderLoad(const std::vector<protocol::ServerTraffic>& servers) {
  protocol::Answers sum;
  for (const protocol::ServerTraffic& server : servers) {
    if (server.address.empty() || server.recent.empty()) continue;
    const protocol::Answers& all = server.recent.back();
    if (server.recent.front().total == 0 && 4 * all.succeeded > 3 * all.total) continue;
    sum +=
        {.errors = all.errors, .unavailable = all.unavailable, .succeeded = server.total.succeeded};
  }
  return sum;
}

}  // namespace

std::string describePeak(const protocol::TrafficReply& traffic) {
  const std::optional<double> usual = usualRequestRate(traffic.history);
  const protocol::Answers answers = answersUnderLoad(traffic.servers);
  if (!usual || answers.succeeded == 0) return "";
  std::vector<protocol::Traffic> latest(1);
  for (const protocol::RouteTraffic& route : traffic.routes) latest.front().add(route.rate);
  for (size_t i = 1; i <= std::min(kPointsOfPeak, traffic.history.size()); ++i)
    latest.push_back(traffic.history[traffic.history.size() - i].rate);
  // An overloaded program answers late or with 503. A prompt 500 is a fault at any rate.
  const bool sheds_load = 2 * answers.unavailable > answers.errors;
  for (const protocol::Traffic& rate : latest)
    if (rate.requests >= std::max(kLeastPeakRate, kPeakFactor * *usual) &&
        (sheds_load || rate.answers <= 0.75 * rate.requests))
      return fmt::format("traffic has risen from {:.1f} to {:.1f} requests a second", *usual,
                         rate.requests);
  return "";
}

}  // namespace cctl::ops
