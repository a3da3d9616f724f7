// The headers and template instances that most units of every layer use; see ../speed.cmake.
#pragma once

#include <array>
#include <atomic>
#include <charconv>
#include <list>
#include <span>
#include <unordered_map>

#include "base/cancel.h"
#include "base/clock.h"
#include "base/digest.h"
#include "base/fd.h"
#include "base/file.h"
#include "base/json.h"
#include "base/split.h"
#include "library.h"
#include "model/core/endpoint.h"
#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "protocol/events.h"
#include "protocol/generation_spec.h"
#include "protocol/instances.h"
#include "uses.h"

namespace common_instances {

inline bool useNames(const std::string& text) {
  (void)cctl::fail(cctl::Code::kError, "text");
  return cctl::HostName(text) == cctl::HostName() ||
         cctl::ServiceName(text) == cctl::ServiceName() || cctl::Version(text) == cctl::Version();
}

inline void useLowerLayers() {
  using namespace cctl;
  using std::string;
  using Strings = std::vector<string>;
  values<Error, Fd, Result<void>, InstanceId, Version, JsonText, protocol::Event,
         protocol::GenerationSpec, protocol::InstanceStatus>();
  results<void, ServiceName, Version, WallTime, protocol::GenerationSpec>();
  returnedResults<string, Strings, Fd, Json, bool, int, size_t, protocol::Empty>();
  optionals<string, Strings, int, size_t, Millis, WallTime, Error, protocol::ExitReport>();
  vectors<string, std::string_view, int, HostName, ServiceName, Endpoint>();
  containers<std::vector<HostMount>, std::vector<protocol::InstanceStatus>,
             std::vector<protocol::Link>>();
  sets<string, int>();
  maps<string, string, int, size_t, Strings>();
  arguments<string, std::string_view, HostName, ServiceName, Version, InstanceId>();
  functions<void(), void(bool), void(const string&), void(std::string_view), Result<void>()>();
}

}  // namespace common_instances
