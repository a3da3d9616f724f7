// Plans the holder that runs a command of a service with `image`.
#pragma once

#include "base/result.h"
#include "model/core/image_config.h"
#include "protocol/containers.h"
#include "shim/launch/plan.h"

namespace cctl::shim {

struct Host;

// The config of the generation's image. Fails if the two do not fit.
[[nodiscard]] Result<ImageConfig> imageOf(const Host& host, const protocol::GenerationSpec& spec);

// The spec as this host stores it. Its start timeout follows the image, so that the supervisor and
// a command that waits for the start read the same value.
[[nodiscard]] Result<protocol::GenerationSpec> withImageDefaults(const Host& host,
                                                                 protocol::GenerationSpec spec);

// A ReleaseLinker must have built the image's tree before the plan is started.
[[nodiscard]] Result<Launch> planContainer(const Host& host, const protocol::GenerationSpec& spec,
                                           const Invocation& invocation);

// A container whose only file is the shim.
[[nodiscard]] Result<Launch> planContainerTrial(const Host& host,
                                                const protocol::ContainerTrialRequest& request);

}  // namespace cctl::shim
