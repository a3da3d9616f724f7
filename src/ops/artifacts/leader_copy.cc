#include "ops/artifacts/leader_copy.h"

#include <algorithm>

#include "base/digest.h"
#include "base/text.h"
#include "ops/core/contacts.h"
#include "ops/state/master_record.h"

namespace cctl::ops {
namespace {

constexpr uint64_t kLeastSavedByLeader = 512U << 10U;  // less is not worth its round trips
constexpr Millis kAskForCopyEvery{100};

uint64_t bytesOfRelease(const ReleaseInfo& info) {
  uint64_t bytes = 0;
  for (const FileEntry& file : info.files) bytes += file.size;
  return bytes;
}

Result<void> followCopy(Operation& operation, const protocol::ReleaseCopy& copy, uint64_t total,
                        std::map<HostName, PushOutcome>& outcomes) {
  for (;;) {
    CCTL_TRY(const protocol::LeaderAnswer answer,
             sendToLeader(operation, {.copy = copy}, operation.cancel));
    if (!answer.copy) return fail(Code::kRefused, "it has not begun the copy");
    const protocol::CopyProgress& progress = *answer.copy;
    operation.events.onTransfer("the leader",
                                progress.has_ended ? total : std::min(progress.sent, total), total);
    for (const std::string& host : progress.installed)
      if (outcomes.emplace(host, PushOutcome{.installed = true}).second)
        operation.events.step(
            host, fmt::format("{} {} installed, copied by the leader", copy.service, copy.version));
    if (progress.has_ended)
      return progress.problem.empty() ? Result<void>()
                                      : fail(Error{Code::kFailed, progress.problem});
    operation.reached("leader copies");
    CCTL_CHECK(operation.runtime().sleep(kAskForCopyEvery, operation.cancel));
  }
}

}  // namespace

bool hasInstalledLeader(Operation& operation) {
  return operation.fleet.isWatched() &&
         !readMasterRecord(operation.registers).value_or(MasterRecord()).keys.empty();
}

std::map<HostName, PushOutcome> spreadThroughLeader(Operation& operation,
                                                    const ReleaseSource& release,
                                                    const std::vector<HostConnection*>& hosts,
                                                    const HostStaging& staging) {
  const ReleaseInfo& info = release.info;
  const uint64_t size = bytesOfRelease(info);
  std::map<HostName, PushOutcome> outcomes;
  if (size * hosts.size() < kLeastSavedByLeader || !operation.fleet.isWatched()) return outcomes;
  std::vector<Result<ServiceName>> held_by;
  bool has_leader = false;
  runTogether(operation, {[&] {
                            held_by = forEachOf<ServiceName>(
                                operation.fleet, hosts,
                                [&](HostConnection* host) { return staging.held_by(*host); });
                          },
                          [&] { has_leader = hasInstalledLeader(operation); }});
  if (!has_leader) return outcomes;

  ReleaseSource::Holder& holder = *release.holder;
  std::vector<HostConnection*> lacking;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!held_by[i]) continue;
    if (held_by[i]->empty())
      lacking.push_back(hosts[i]);
    else if (holder.host.empty())
      holder = {hosts[i]->name, *held_by[i]};
  }
  if (holder.host.empty() && !lacking.empty()) {
    const Result<PushOutcome> uploaded = staging.upload(*lacking.front());
    if (!uploaded) return outcomes;
    holder = {lacking.front()->name, info.service, uploaded->sent + uploaded->resumed,
              uploaded->kept};
    outcomes[holder.host] = *uploaded;
    lacking.erase(lacking.begin());
  }
  const uint64_t total = std::min(size, holder.sent) * lacking.size();
  if (total < kLeastSavedByLeader) return outcomes;

  protocol::ReleaseCopy copy{randomHex(8), info.service.str(), info.version.str(),
                             info.digest,  holder.host.str(),  holder.service.str()};
  copy.share = staging.share;
  copy.pack = holder.pack;
  for (const HostConnection* host : lacking) copy.hosts.push_back(host->name.str());
  operation.events.phase(fmt::format("the leader copies {} {} to {}", info.service, info.version,
                                     counted(lacking.size(), "host")));
  if (const Result<void> copied = followCopy(operation, copy, total, outcomes);
      !copied && !operation.isCancelled())
    operation.warnOnce(
        "", "the leader did not copy the release to every host, so this command uploads it: " +
                copied.error().message);
  return outcomes;
}

}  // namespace cctl::ops
