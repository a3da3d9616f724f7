#include "shim/control/secret_requests.h"

#include "model/core/names.h"
#include "shim/control/record_requests.h"
#include "shim/data/secret_store.h"
#include "shim/host.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

KeptRequest onSecretsPut(const Parts& parts, const protocol::SecretsPutRequest& request,
                         const Responder& responder) {
  const auto put = [&]() -> Result<protocol::Empty> {
    CCTL_CHECK(parseServiceName(request.service));
    CCTL_CHECK(parts.supervisor.fence(request.service, request.caller));
    CCTL_CHECK(putSecrets(parts.host.root, request));
    return {};
  };
  answer<protocol::Empty>(responder)(put());
  return nullptr;
}

KeptRequest onSecretsGet(const Parts& parts, const protocol::SecretsGetRequest& request,
                         const Responder& responder) {
  answer<protocol::StoredSecrets>(responder)(getSecrets(parts.host.root, request));
  return nullptr;
}

KeptRequest onSecretsRemove(const Parts& parts, const protocol::SecretsRemoveRequest& request,
                            const Responder& responder) {
  const auto remove = [&]() -> Result<protocol::Empty> {
    CCTL_CHECK(parseServiceName(request.service));
    CCTL_CHECK(parts.supervisor.fence(request.service, request.caller));
    CCTL_CHECK(removeSecrets(parts.host.root, request.service));
    dropSecretsOfFormerLogs(parts, request.service);
    return {};
  };
  answer<protocol::Empty>(responder)(remove());
  return nullptr;
}

}  // namespace

void addSecretRequests(Router& router, const Parts& parts) {
  router.add(parts, onSecretsPut);
  router.add(parts, onSecretsGet);
  router.add(parts, onSecretsRemove);
}

}  // namespace cctl::shim
