// The secret values that a host keeps for a service (PROTOCOL.md, "Secrets").
#pragma once

#include <map>
#include <string>

#include "protocol/declare.h"

namespace cctl::protocol {

// Stores the values that belong to one spec, replacing any earlier ones, and makes them the
// service's newest. `prune` removes them with the spec.
struct SecretsPutRequest {
  std::string service;
  std::string spec_digest;
  std::map<std::string, std::string> values;  // name → value
  Caller caller;
};  // → Empty

// kNotFound if this host has no such values.
struct SecretsGetRequest {
  std::string service;
  std::string spec_digest;  // empty: the newest values
};
struct StoredSecrets {
  std::string spec_digest;
  std::map<std::string, std::string> values;
};

// Removes all values of the service.
struct SecretsRemoveRequest {
  std::string service;
  Caller caller;
};  // → Empty

CCTL_DECLARE_REQUEST(SecretsPutRequest);
CCTL_DECLARE_REQUEST(SecretsGetRequest);
CCTL_DECLARE_REQUEST(SecretsRemoveRequest);
CCTL_DECLARE_REPLY(StoredSecrets);

}  // namespace cctl::protocol
