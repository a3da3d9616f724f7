// The registers `operations/N`, through which every master answers for the operations of the
// others. Their number and size are fixed, so a new record displaces an old one.
#pragma once

#include "registry/register.h"

namespace cctl::serve {

struct OperationRecord {
  static constexpr Millis kRenewEvery{5'000};
  static constexpr Millis kLostAfter{45'000};

  std::string id;
  std::string owner;  // identifies the master's process
  std::vector<std::string> services;
  WallTime renewed{};
  bool has_ended = false;
  JsonText operation{};        // as the API returns it
  bool cancel = false;         // another master asks the owner to interrupt it
  std::string cancelled_by{};  // the token that has asked

  bool isLost(WallTime now) const { return !has_ended && now - renewed > kLostAfter; }
};

// Pure. Drops the oldest progress, and then the result and the output, until it fits a record.
JsonText shortenedOperation(Json operation);

// Returns what is stored afterwards. A record that has ended, or has another owner, is not
// replaced.
[[nodiscard]] Result<OperationRecord> writeOperationRecord(registry::Registers& registers,
                                                           const OperationRecord& record);
// kNotFound if there is none.
[[nodiscard]] Result<OperationRecord> readOperationRecord(registry::Registers& registers,
                                                          const std::string& id);
[[nodiscard]] Result<void> cancelRecordedOperation(registry::Registers& registers,
                                                   const std::string& id, const std::string& token);
// Asks their masters to interrupt the running operations of a token. Returns how many there are.
[[nodiscard]] Result<size_t> cancelOperationsOf(registry::Registers& registers,
                                                const std::string& token);

}  // namespace cctl::serve
