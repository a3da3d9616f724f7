#include "cli/repository/lost_commit.h"

#include <map>
#include <nlohmann/json.hpp>
#include <ranges>

#include "cli/remote/token_session.h"
#include "ops/state/history.h"

namespace cctl::cli {
namespace {

constexpr int kAskedEntries = 200;

ops::Deployer deployerOf(const ops::Identity& who) {
  return {who.login, who.machine, !who.ci_job.empty() || !who.pipeline.empty()};
}

}  // namespace

Result<Deployers> readDeployers(ops::Operation& operation, const ServiceName& service) {
  CCTL_TRY(const ops::History history,
           ops::readHistory(operation.registers, service, kAskedEntries));
  std::map<uint64_t, ops::PastRollout> by_number;
  for (const ops::HistoryEntry& one : history.entries)
    if (one.end.ending == ops::Ending::kDone && one.change.to != one.change.from)
      by_number[one.number] = {one.change.to, deployerOf(one.change.identity)};
  return Deployers{deployerOf(operation.identity),
                   std::ranges::to<std::vector>(std::views::values(by_number))};
}

Result<Deployers> askForDeployers(Context& context, MasterClient& masters,
                                  const ServiceName& service) {
  CCTL_TRY(const TokenSession session, tokenSession(context));
  const auto request = [&](bool /*again*/) {
    return http::ClientRequest{"GET",
                               fmt::format("history?service={}&limit={}", service, kAskedEntries)};
  };
  CCTL_TRY(const Json history, masters.send({request, &context.cancel()}));
  std::map<uint64_t, ops::PastRollout> by_number;
  for (const Json& one : history.value("entries", Json::array()))
    if (one.value("outcome", "") == ops::endingName(ops::Ending::kDone) &&
        one.value("to", "") != one.value("from", ""))
      by_number[one.value("number", uint64_t{0})] = {
          one.value("to", ""), {one.value("login", ""), one.value("machine", "")}};
  return Deployers{{"token:" + session.name},
                   std::ranges::to<std::vector>(std::views::values(by_number))};
}

Result<void> checkRunningCommitStays(Context& context, const CommitBuild& build,
                                     const std::optional<ops::GitCommit>& running,
                                     const std::function<Result<Deployers>()>& find_deployers) {
  if (!running || running->id == build.tree.head.id ||
      descendsFrom(build.tree, running->id, context.cancel()))
    return {};
  const std::string lacks =
      fmt::format("this checkout lacks the running commit {}{}", running->text(),
                  running->subject.empty() ? "" : " (" + running->subject + ")");
  CCTL_TRY(Deployers deployers, find_deployers());
  const ops::CheckoutCode own{build.tree.head, build.version.str(),
                              isAncestorOf(build.tree, running->id, context.cancel()),
                              deployers.own};
  if (const auto other = ops::findOvertaker(own, {*running, std::move(deployers.rollouts)}))
    return fail(
        Code::kStalePlan,
        "{0}: nothing was changed: {1}, which {2} has deployed; update your checkout, or go "
        "back on purpose with 'clusterctl release build {0}' and 'clusterctl deploy {0} {3}'",
        build.application, lacks, other->text(), build.version);
  if (isFullClone(build.tree, context.cancel()))
    context.progress().warning(build.application.str(),
                               lacks + "; to keep its changes, merge it and deploy again");
  return {};
}

}  // namespace cctl::cli
