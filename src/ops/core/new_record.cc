#include "ops/core/new_record.h"

namespace cctl::ops {

ChangeRecord newRecord(const Operation& operation, std::string action, std::string id) {
  ChangeRecord record;
  record.identity = operation.identity;
  record.ssh_login = operation.fleet.sshLogin();
  record.command = operation.command;
  record.began = operation.runtime().wall();
  record.id = std::move(id);
  record.action = std::move(action);
  return record;
}

}  // namespace cctl::ops
