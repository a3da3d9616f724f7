#include "ops/data/data_loss.h"

#include "ops/advice/refusals.h"
#include "ops/core/operation.h"

namespace cctl::ops {

Result<std::string> acceptDataLoss(const DataLoss& loss, bool without_data) {
  if (without_data) return waivedBy("--without-data", loss.finding);
  return fail(loss.code, "nothing was changed: {}; {}", loss.finding, loss.advice);
}

Result<void> refuseOrWarn(const Operation& operation, const DataLoss& loss, bool without_data) {
  CCTL_TRY(const std::string accepted, acceptDataLoss(loss, without_data));
  operation.warnOnce("", accepted);
  return {};
}

}  // namespace cctl::ops
