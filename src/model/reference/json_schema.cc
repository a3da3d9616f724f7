#include "model/reference/json_schema.h"

namespace cctl {
namespace {

// A schema is longer than the standard requires compilers to support. GCC and clang have no limit.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Woverlength-strings"
constexpr std::string_view kClusterSchema =
#include "model/reference/cluster.inc"
    ;
constexpr std::string_view kServiceSchema =
#include "model/reference/service.inc"
    ;
constexpr std::string_view kPlaybookSchema =
#include "model/reference/playbook.inc"
    ;
#pragma GCC diagnostic pop

}  // namespace

std::array<JsonSchema, 3> jsonSchemas() {
  return {
      {{"cluster", kClusterSchema}, {"service", kServiceSchema}, {"playbook", kPlaybookSchema}}};
}

}  // namespace cctl
