// Refuses a change that would leave files behind, unless --without-data accepts that.
#pragma once

#include <string>

#include "base/result.h"

namespace cctl::ops {

struct Operation;

struct DataLoss {
  std::string finding;  // a fact, as "blog/0 would move without its files"
  std::string advice;   // how to keep the data
  Code code = Code::kRefused;
};

// The refusal, or with `without_data` the warning that names what the option accepts.
[[nodiscard]] Result<std::string> acceptDataLoss(const DataLoss& loss, bool without_data);
// The same, but it gives the warning.
[[nodiscard]] Result<void> refuseOrWarn(const Operation& operation, const DataLoss& loss,
                                        bool without_data);

}  // namespace cctl::ops
