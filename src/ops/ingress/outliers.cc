#include "ops/ingress/outliers.h"

#include <algorithm>

#include "protocol/peer_comparison.h"

namespace cctl::ops {
namespace {

using protocol::ServerTraffic;

constexpr uint64_t kLeastPeerAnswers = 5;
constexpr size_t kMostPeersCompared = 50;

bool failsOften(const protocol::Answers& answers) {
  return 100 * answers.errors >= protocol::kLastingErrorPercent * answers.total;
}

// Peers that fail too are skipped, so that two bad instances do not excuse each other.
protocol::PeerEvidence evidenceIn(size_t window, const ServerTraffic& server,
                                  const std::vector<const ServerTraffic*>& peers) {
  protocol::PeerEvidence evidence{.own = server.recent[window]};
  evidence.own.total = std::max(evidence.own.total, evidence.own.errors);
  for (const ServerTraffic* peer : peers) {
    const protocol::Answers beside = overSameRequests(peer->recent[window], evidence.own.total);
    const bool is_withdrawn =
        peer->recent[0].total == 0 && server.recent[0].total >= kLeastPeerAnswers;
    if (failsOften(beside) || is_withdrawn) continue;
    evidence.beside += beside;
    evidence.usual += peer->recent[window];
  }
  return evidence;
}

// A shorter window with mostly good answers shows that the failure has ended.
std::string serverFailureOf(const ServerTraffic& server,
                            const std::vector<const ServerTraffic*>& peers) {
  if (areErrorsOver(server)) return "";
  for (size_t i = 0; i < server.recent.size() && failsOften(server.recent[i]); ++i) {
    const protocol::PeerEvidence evidence = evidenceIn(i, server, peers);
    if (evidence.beside.succeeded >= kLeastPeerAnswers &&
        compareWithPeers(evidence) == protocol::Standing::kFails)
      return fmt::format(
          "{} of its {} requests failed in the last {}, and {} of {} on other instances",
          evidence.own.errors, evidence.own.total, formatDuration(protocol::kAnswerWindows.at(i)),
          evidence.usual.errors, evidence.usual.total);
  }
  return "";
}

bool hasAllWindows(const ServerTraffic& server) {
  return !server.address.empty() && server.recent.size() == protocol::kAnswerWindows.size();
}

// A silent instance is set aside, so its silence alone proves nothing: it may be writing two long
// reports. The fewer requests it has left unanswered, the longer it must be silent. The proxy
// reports a silence beyond its first minute only if further requests or its checks fail too.
bool surelyHangs(const ServerTraffic& server) {
  const protocol::Answers all = server.recent.empty() ? protocol::Answers() : server.recent.back();
  const uint64_t unanswered = all.total - std::min(all.total, all.succeeded);
  if (unanswered >= protocol::kLeastErrors) return server.hanging_for >= Millis(30'000);
  if (unanswered > protocol::kLeastUnanswered) return server.hanging_for >= Millis(75'000);
  return server.hanging_for >= protocol::kAnswerWindows.back();
}

}  // namespace

bool hasFreshErrors(const protocol::RecentAnswers& recent) {
  return recent.size() > 1 && recent[1].errors > 0;
}

std::vector<Outlier> findOutliers(const std::vector<ServerTraffic>& servers) {
  std::map<std::string, std::vector<const ServerTraffic*>> peers;  // by service
  for (const ServerTraffic& server : servers)
    if (hasAllWindows(server) && server.recent[1].succeeded > 0 &&
        peers[server.service].size() < kMostPeersCompared)
      peers[server.service].push_back(&server);
  std::vector<Outlier> found;
  for (const ServerTraffic& server : servers)
    if (server.hanging_for > Millis(0))
      found.push_back({server.service, server.address,
                       fmt::format("has answered no request for {}, while other instances answer",
                                   humanDuration(server.hanging_for)),
                       surelyHangs(server)});
    else if (std::string text =
                 hasAllWindows(server) ? serverFailureOf(server, peers[server.service]) : "";
             !text.empty())
      found.push_back(
          {server.service, server.address, std::move(text), hasFreshErrors(server.recent)});
  return found;
}

}  // namespace cctl::ops
