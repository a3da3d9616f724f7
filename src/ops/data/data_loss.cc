#include "ops/data/data_loss.h"

#include "ops/core/findings.h"

namespace cctl::ops {

Result<std::string> acceptDataLoss(const DataLoss& loss, bool without_data) {
  if (without_data) return waivedBy("--without-data", loss.finding);
  return fail(loss.code, "nothing was changed: {}; {}", loss.finding, loss.advice);
}

}  // namespace cctl::ops
