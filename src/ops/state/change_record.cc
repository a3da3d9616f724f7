#include "ops/state/change_record.h"

#include <array>

namespace cctl::ops {
namespace {

struct EndingNameOf {
  Ending ending;
  std::string_view name;
};
constexpr std::array kEndings = {
    EndingNameOf{Ending::kDone, "done"}, EndingNameOf{Ending::kFailed, "failed"},
    EndingNameOf{Ending::kRolledBack, "rolled-back"}, EndingNameOf{Ending::kPartial, "partial"},
    EndingNameOf{Ending::kInterrupted, "interrupted"}};

}  // namespace

std::string_view endingName(Ending ending) {
  for (const EndingNameOf& one : kEndings)
    if (one.ending == ending) return one.name;
  return "unknown";
}

std::optional<Ending> endingFromName(std::string_view name) {
  for (const EndingNameOf& one : kEndings)
    if (one.name == name) return one.ending;
  return std::nullopt;
}

ChangeEnd ChangeEnd::of(const std::optional<Error>& error) {
  if (!error) return {};
  switch (error->code) {
    case Code::kRolledBack:
      return {Ending::kRolledBack, error->message};
    case Code::kCancelled:
      return {Ending::kInterrupted, error->message};
    case Code::kPartial:
    case Code::kUnknownOutcome:
      return {Ending::kPartial, error->message};
    default:
      return {Ending::kFailed, error->message};
  }
}

std::string ChangeRecord::actor() const {
  return identity.text() + (ssh_login.empty() ? "" : " via SSH as " + ssh_login);
}

}  // namespace cctl::ops
