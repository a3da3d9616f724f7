#include "shim/backup/load_outcome.h"

#include "protocol/define.h"

namespace cctl::shim {

CCTL_DESCRIBE(LoadOutcome) {
  v("empty", m.is_empty), v("began", m.began), v("databases", m.databases);
  v("warnings", m.warnings);
}

std::string encodeLoadOutcome(const LoadOutcome& outcome) {
  return protocol::encodeFields(outcome);
}

Result<LoadOutcome> decodeLoadOutcome(const std::string& text) {
  return parseJson(text).and_then(protocol::decodeFields<LoadOutcome>);
}

}  // namespace cctl::shim
