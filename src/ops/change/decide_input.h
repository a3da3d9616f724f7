// What one check of decide_checks.cc reads, and how it objects.
#pragma once

#include "ops/advice/refusals.h"
#include "ops/advice/remedies.h"
#include "ops/change/proposal.h"
#include "ops/change/seen.h"
#include "ops/data/data_loss.h"

namespace cctl::ops {

// One service's part of a command.
struct CheckInput {
  const Wanted& command;
  const Seen& cluster;
  const WantedService& wanted;
  const SeenService& seen;
  const ServicePlan& plan;
  const PortsOnHosts& freed_ports;  // by the services that this command changes earlier
  bool has_work;
};

struct Check : CheckInput {
  Severity severity = Severity::kWarning;  // of the refusals that the running check makes
  std::vector<Objection> found{};

  const Manifest& manifest() const { return wanted.manifest(); }
  const Inventory& inventory() const { return *wanted.inventory; }
  const Intent& intent() const { return seen.placement->intent; }
  const Planned& planned() const { return seen.plan->planned; }
  ServiceName application() const { return inventory().applicationOf(wanted.service); }

  std::string withDueHooks(const std::string& cause) const {
    return withRemedies(cause,
                        forDueHooks(factsOf(planned().snapshot, &inventory()), wanted.version));
  }

  void warn(std::string subject, std::string text, std::optional<NextStep> next = {}) {
    found.push_back(
        {Severity::kWarning, std::move(subject), {Code::kError, std::move(text)}, std::move(next)});
  }
  void warnIfAny(std::string text) {
    if (!text.empty()) warn(wanted.service.str(), std::move(text));
  }
  void refuse(Code code, std::string text, std::optional<NextStep> next = {}) {
    found.push_back({severity, "", {code, std::move(text)}, std::move(next)});
  }
  void waive(std::string_view option, const std::string& finding) {
    warn("", waivedBy(option, finding));
  }
  // Refuses, unless --without-data waives the finding.
  void protectData(const std::string& finding, std::string_view advice,
                   Code code = Code::kRefused) {
    const Result<std::string> accepted =
        acceptDataLoss({finding, std::string(advice), code}, wanted.options.without_data);
    if (accepted) warn("", *accepted);
    require(accepted.transform([](const std::string&) {}));
  }
  void require(const Result<void>& holds) {
    if (!holds) found.push_back({severity, "", holds.error()});
  }
};

}  // namespace cctl::ops
