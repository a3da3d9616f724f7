#include "shim/decide/redaction.h"

#include "model/core/output_mask.h"

namespace cctl::shim {

std::string redact(std::string_view text, const std::vector<std::string>& secrets) {
  if (text.empty() || secrets.empty()) return std::string(text);
  return OutputMask(secrets, text.size()).apply(text);
}

}  // namespace cctl::shim
