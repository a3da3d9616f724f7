#include "serve/api/action_basis.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/state/open_change.h"
#include "ops/state/operator_state.h"
#include "ops/state/records.h"
#include "serve/alerts/alert.h"

namespace cctl::serve {
namespace {

std::string decisionsText(const ServiceName& service, const ops::Desired& desired) {
  const ops::OpenChange open = ops::openChangeOf(desired);
  std::string text =
      fmt::format("{} {} {} {} {} {}", service, desired.version, desired.spec_digest, open.version,
                  open.spec, desired.changes.last ? desired.changes.last->id : "");
  for (const auto& [index, host] : desired.placement)
    text += fmt::format(" {}@{}{}", index, host, ops::isStopped(desired, index) ? "!" : "");
  return text + "\n";
}

// Of the services that are on the host, or may return to it.
Result<std::string> decisionsAboutHost(registry::Registers& registers, const HostName& host) {
  CCTL_TRY(const ops::HostMark mark, ops::readHostMark(registers, host));
  CCTL_TRY(const auto all, ops::readAllDesired(registers));
  std::string text;
  for (const auto& [service, desired] : all)
    if (std::ranges::count(mark.moved, service, &InstanceId::service) > 0 ||
        std::ranges::any_of(desired.placement,
                            [&](const auto& placed) { return placed.second == host.str(); }))
      text += decisionsText(service, desired);
  return text;
}

}  // namespace

Result<std::string> readBasis(registry::Registers& registers, const Inventory& inventory,
                              const ActionRequest& request) {
  std::string text;
  if (!request.host.empty()) {
    CCTL_TRY(text, decisionsAboutHost(registers, HostName(request.host)));
  }
  for (const std::string& name : request.services)
    for (const ServiceName& process : inventory.processesOf(ServiceName(name))) {
      CCTL_TRY(const ops::Desired desired, ops::readDesired(registers, process));
      text += decisionsText(process, desired);
    }
  if (request.command.words.back() == "unsilence") {
    CCTL_TRY(const auto silences, readSilences(registers, SystemClock().wall()));
    for (const Silence& silence : silences) text += silence.id + "\n";
  }
  return sha256Hex(text).substr(0, 16);
}

}  // namespace cctl::serve
