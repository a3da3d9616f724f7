// Prints the CPU nanoseconds of one call (choice and report) among 3 and among 1,000 endpoints, one
// line for each round.
#include <cstdint>
#include <cstdio>
#include <ctime>
#include <vector>

#include "clusterctl/balancer.h"

namespace {

constexpr int kCalls = 200'000;
constexpr int kRounds = 9;

double nanosPerCall(std::uint16_t count) {
  std::vector<clusterctl::Endpoint> endpoints;
  for (std::uint16_t port = 1; port <= count; ++port)
    endpoints.push_back(
        {"", "", "10.0.0.1", {{"main", port}}, "", clusterctl::EndpointState::kReady});
  clusterctl::Balancer balancer;
  balancer.update(endpoints);
  const std::clock_t start = std::clock();
  for (int i = 0; i < kCalls; ++i) {
    clusterctl::Balancer::Call call = balancer.newCall();
    call.report(call.next() != nullptr);
  }
  return static_cast<double>(std::clock() - start) * 1e9 / CLOCKS_PER_SEC / kCalls;
}

}  // namespace

int main() {
  for (int round = 0; round < kRounds; ++round)
    std::printf("%f %f\n", nanosPerCall(3), nanosPerCall(1000));
}
