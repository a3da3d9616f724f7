// The part of a manifest that a CI job may change, if its token has `--settings`. key_classes.h
// says which keys those are. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "model/config/inventory.h"

namespace cctl {

// The files of a service or an application.
struct ServiceFiles {
  Node manifest{};  // with its overrides merged, and without `build`
  std::map<std::string, std::string> templates{};

  bool operator==(const ServiceFiles&) const = default;
};
ServiceFiles serviceFilesOf(const Inventory& inventory, const ServiceName& application);

// The operators' keys in which two manifests differ, such as "limits.memory" and
// "processes.mailer".
std::vector<std::string> findOperatorEdits(const Node& own, const Node& of_job);

// `inventory` with the job's values for its keys, and its text of the templates that the
// application uses. Nothing else of the job's files is read. kBadInput if such a value is
// malformed.
[[nodiscard]] Result<Inventory> withJobKeys(Inventory inventory, const ServiceName& application,
                                            const ServiceFiles& job);

// kBadInput if `merged` has a problem that `before` lacks. Call it on a result of withJobKeys().
[[nodiscard]] Result<void> checkNoNewProblem(const Inventory& before, const Inventory& merged);

}  // namespace cctl
