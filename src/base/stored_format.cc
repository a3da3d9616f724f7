#include "base/stored_format.h"

#include <nlohmann/json.hpp>

#include "base/build.h"

namespace cctl {

Result<void> refuseNewerFormat(const Json& json, int supported, std::string_view where) {
  const auto format = json.find("format");
  if (format == json.end()) return {};
  if (!format->is_number_integer() || *format < 1)
    return fail(Code::kCorrupt, "{}: \"format\" is not a positive integer", where);
  if (*format <= supported) return {};
  return fail(Code::kRefused,
              "{} has format {}, but this build ({}) is too old and supports only format {}; "
              "upgrade clusterctl",
              where, format->get<uint64_t>(), buildText(thisBuild()), supported);
}

}  // namespace cctl
