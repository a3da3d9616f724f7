#include "ops/artifacts/standby_copies.h"

#include <memory>
#include <utility>

#include "ops/artifacts/stage.h"

namespace cctl::ops {

void StandbyCopies::add(Copy copy) {
  copy.release.holder = std::make_shared<ReleaseSource::Holder>(*copy.release.holder);
  const ServiceName service = copy.manifest.service;
  waiting_.insert_or_assign(service, std::move(copy));
}

void StandbyCopies::runBeside(Operation& operation, const std::function<bool()>& rollout) {
  CancelToken cancel(operation.cancel);
  Operation copying = operation;
  copying.cancel = &cancel;
  const auto stage_each = [&](const std::map<ServiceName, Copy>& copies) {
    for (const auto& [service, one] : copies)
      if (!cancel.cancelled())
        stageOnStandbys(copying, {one.release, one.manifest, one.spec}, one.placed, one.skipped);
  };
  const auto roll_out = [&] {
    if (!rollout()) cancel.cancel();
  };
  if (const auto first = std::exchange(waiting_, {}); first.empty())
    roll_out();
  else
    runTogether(operation, {roll_out, [&] { stage_each(first); }});
  stage_each(std::exchange(waiting_, {}));
}

}  // namespace cctl::ops
