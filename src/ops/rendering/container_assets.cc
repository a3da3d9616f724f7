#include "ops/rendering/container_assets.h"

namespace cctl::ops {
namespace {

std::string versionDeployedBefore(const Desired& desired, const std::string& version) {
  if (desired.version != version) return desired.version;
  for (const GoodSpec& one : desired.good)
    if (one.version != version) return one.version;
  return "";
}

}  // namespace

Result<void> choosePreviousAssets(Operation& operation, protocol::GenerationSpec& spec) {
  if (!spec.container || spec.container->assets.empty()) return {};
  CCTL_TRY(const Desired desired, readDesired(operation.registers, ServiceName(spec.service)));
  spec.container->assets_version = versionDeployedBefore(desired, spec.version);
  return {};
}

}  // namespace cctl::ops
