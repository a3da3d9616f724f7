#include "protocol/rendered_address.h"

#include <nlohmann/json.hpp>

#include "base/json.h"

namespace cctl::protocol {

std::string renderedAddress(const GenerationSpec& spec) {
  const Json facts = Json::parse(spec.facts, nullptr, false);
  if (!facts.contains("host") || !facts["host"].contains("address")) return "";
  const Json& address = facts["host"]["address"];
  return address.is_string() ? address.get<std::string>() : "";
}

}  // namespace cctl::protocol
