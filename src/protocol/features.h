// Optional abilities of a shim, listed in HelloReply::features. A shim ignores fields that it does
// not know, so a client must not send a field unless the shim lists its feature.
#pragma once

#include <string>
#include <vector>

#include "protocol/instances.h"
#include "protocol/session.h"

namespace cctl::protocol {

constexpr char kGuestFeature[] = "data_of";
constexpr char kDrainFeature[] = "drain";

// The features that this build's supervisor implements.
std::vector<std::string> supervisorFeatures();

// The features that a message uses. Each is named after its manifest key, such as "schedule" or
// "stop.target", so that an error can quote it.
std::vector<std::string> requiredFeatures(const GenerationSpec& spec);
std::vector<std::string> requiredFeatures(const ReconfigureRequest& request);

// Those of `required` that the shim does not list.
std::vector<std::string> missingFeatures(const HelloReply& hello,
                                         std::vector<std::string> required);
bool hasFeature(const HelloReply& hello, std::string_view name);

// InstanceStatus::stopped_by, also for shims before 0.3.0, which have it only in their note.
std::string stoppedBy(const InstanceStatus& status);

}  // namespace cctl::protocol
