#include "protocol/stored_secrets.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(SecretsPutRequest) {
  v("service", m.service), v("spec_digest", m.spec_digest), v("values", m.values);
  v("caller", m.caller);
}
CCTL_DESCRIBE(SecretsGetRequest) { v("service", m.service), v.maybe("spec_digest", m.spec_digest); }
CCTL_DESCRIBE(StoredSecrets) { v("spec_digest", m.spec_digest), v("values", m.values); }
CCTL_DESCRIBE(SecretsRemoveRequest) { v("service", m.service), v("caller", m.caller); }

CCTL_DEFINE_REQUEST(SecretsPutRequest, "secrets-put", kNewWork)
CCTL_DEFINE_REQUEST(SecretsGetRequest, "secrets-get", kNone)
CCTL_DEFINE_REQUEST(SecretsRemoveRequest, "secrets-remove", kNewWork)
CCTL_DEFINE_REPLY(StoredSecrets)

}  // namespace cctl::protocol
