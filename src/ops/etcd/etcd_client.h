// Calls etcd's v3 JSON gateway, with login and failover between endpoints.
#pragma once

#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <string>

#include "base/json.h"
#include "http/client.h"
#include "model/config/inventory.h"

namespace cctl::ops {

struct EtcdOptions {
  EtcdSettings settings{};
  // Called at most once, at the first login.
  std::function<Result<std::string>()> password{};
  Millis attempt{2'000};        // for one endpoint; it doubles after each round over all of them
  Millis operation{15'000};     // for one call
  std::string password_file{};  // if set, each login reads it instead of calling `password`
};

// Thread-safe.
class EtcdClient {
 public:
  explicit EtcdClient(EtcdOptions options);

  const EtcdOptions& options() const { return options_; }

  // Tries the endpoints in turn, starting with the last one that answered, so the request must be
  // safe to repeat. `in_doubt` is set if an attempt that failed may have taken effect.
  // Errors: kNoQuorum, kRefused (certificate, login, permission), kNoSpace, kBadInput.
  [[nodiscard]] Result<Json> call(const std::string& path, const Json& request,
                                  bool* in_doubt = nullptr);

  // One attempt at one endpoint. With `on_body`, the reply is streamed and the result is null.
  // kUnreachable: the request was not sent. kLocked: the member is too busy to take it.
  // kUnknownOutcome, kTimeout: it may have taken effect.
  [[nodiscard]] Result<Json> callAt(const std::string& endpoint, const std::string& path,
                                    const Json& request, Deadline deadline,
                                    const CancelToken* cancel = nullptr,
                                    const http::Client::OnBody& on_body = {});

  // The next request logs in again.
  void forgetToken();

 private:
  [[nodiscard]] Result<std::string> password();
  [[nodiscard]] Result<std::string> token(const std::string& endpoint, Deadline deadline,
                                          const CancelToken* cancel);

  const EtcdOptions options_;
  http::Client http_;
  std::atomic<size_t> preferred_{0};
  std::mutex mutex_;  // guards what follows
  std::optional<Result<std::string>> password_;
  std::optional<std::string> token_;  // empty while etcd's authentication is off
};

// The gateway omits fields that have their default value, and sends 64-bit numbers as strings.
// These return null, "" or 0 for a field that is missing or has another type.
const Json& etcdField(const Json& object, const char* name);
std::string etcdText(const Json& object, const char* name);
uint64_t etcdNumber(const Json& object, const char* name);
std::string etcdBytes(const Json& object, const char* name);

// {key, range_end} for all keys that start with `prefix`, which must not be empty.
Json etcdRange(const std::string& prefix);

}  // namespace cctl::ops
