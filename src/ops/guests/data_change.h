// The one order of a restore, an import, an export, a move and a change of the files' user:
//
//   check    observe_guests.h     the guests can run on the owner's new host
//   lock     lockGuests()
//   stop     changeData()         the guests, while the owner still serves
//   work     changeData()         stop the owner, change the data, start the owner, and start the
//                                 guests that the same rollout gives another version
//   start    start_guests.h       all other guests, on the owner's host
//   back up  the caller
//
// A stopped guest has the handover mark, so after an interruption the reconciler starts it.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "model/place/placement.h"
#include "ops/engine/change.h"

namespace cctl::ops {

struct DataChange {
  // the instances that have guests, on the hosts that have their data now
  std::vector<Placed> owners{};
  std::unique_ptr<Change> locks{};  // of the guests that the command had not locked
  std::set<ServiceName>
      later{};  // guests that stay stopped, because the command replaces them next
};

// Locks the guests of `owners`. The caller must hold the owners' locks.
[[nodiscard]] Result<DataChange> lockGuests(Operation& operation, const std::vector<Placed>& owners,
                                            const std::string& action, Millis wait);

// Stops the guests, calls `work`, and starts them again. An error is that of `work`, or means that
// it was not called. Otherwise the result is the error of the guests that did not start, if there
// are any.
[[nodiscard]] Result<std::optional<Error>> changeData(Operation& operation,
                                                      const DataChange& change,
                                                      const std::function<Result<void>()>& work);

// Combines the error of a change with that of guests that stay down, as kPartial.
Error withGuestsDown(const std::optional<Error>& error, const Error& guests);

}  // namespace cctl::ops
