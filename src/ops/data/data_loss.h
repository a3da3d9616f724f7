// Refuses a change that would leave files behind, unless --without-data accepts that.
//
// This folder copies and guards data. guests/guests.h says who owns it.
//
// 1. Data moves only on a command (data_copy.h). No master moves it, and nothing restores it
//    unasked.
// 2. An owner whose data is absent does not start empty. It waits for a restore or for
//    --without-data (data_presence.h).
// 3. Nobody owns any other file: a container's layer, a host's path in `mounts`, or the directory
//    of a service that is not stateful. Such files are in no backup and no move, and a layer is
//    lost at each start.
// 4. A guard refuses only for files that a host has reported (file_survey.h, layer_databases.h).
//    change/decide_data.h has the guards, and this file has their common form.
//
// data_to_tar.h and tar_to_data.h convert for `data export` and `data import`.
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
