#include "ops/checkout/parsed_once.h"

#include <mutex>
#include <utility>

namespace cctl::ops {

std::shared_ptr<const CheckoutFiles> ownFiles(Operation& operation) {
  CheckoutState& state = *operation.checkout;
  const std::lock_guard lock(state.mutex);
  if (!state.files)
    state.files = std::make_shared<const CheckoutFiles>(filesOfCheckout(operation.inventory()));
  return state.files;
}

Result<std::shared_ptr<const ContentMemory>> recordedFiles(Operation& operation) {
  CCTL_TRY(protocol::RegisterValue stored, operation.registers.read(supersededKey({})));
  const uint64_t revision = stored.revision;
  CheckoutState& state = *operation.checkout;
  const std::lock_guard lock(state.mutex);
  if (!state.recorded.second || state.recorded.first != revision) {
    CCTL_TRY(ContentMemory memory, unpackContentMemory(std::move(stored)));
    state.recorded = {revision, std::make_shared<const ContentMemory>(std::move(memory))};
  }
  return state.recorded.second;
}

}  // namespace cctl::ops
