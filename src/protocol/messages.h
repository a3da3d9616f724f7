// What all messages between clusterctl and a shim share. Each subject has its own header, and
// PROTOCOL.md lists the messages for people.
//
// A request's JSON is its fields plus "op"; a reply's is its fields, or
// {"error":{"code","message"}}. Strings are UTF-8; times RFC 3339 in UTC; durations whole
// milliseconds; sizes bytes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/json.h"
#include "base/result.h"

namespace cctl::protocol {

// A client and a shim are of one release, so nothing is negotiated.
constexpr int kProtocolVersion = 2;

// Who orders, why, and the fencing token of the lock held (0: none). A shim refuses an order whose
// token is lower than the highest it has seen for the service.
struct Caller {
  std::string by;      // "login@machine", or a CI job
  std::string reason;  // the command, as typed
  uint64_t token = 0;
  bool operator==(const Caller&) const = default;
};

struct InstanceRef {
  std::string service;
  int index = 0;
  auto operator<=>(const InstanceRef&) const = default;
};

struct Empty {};

// In generation_spec.h.
struct GenerationSpec;
struct PrepareRequest;
struct ReconfigureRequest;
struct ReconfigureReply;
struct RestartRequest;

// The fields as JSON and back. Decoding answers Code::kCorrupt for what does not fit.
template <typename T>
Json encode(const T& message);
template <typename T>
[[nodiscard]] Result<T> decode(const Json& json);

// The "op" of each request type, e.g. "start".
template <typename T>
const char* opOf();

// What a request does to a host. That decides between which releases it may pass.
enum class RequestEffect {
  kNone,     // it reads, or serves a vote, an upgrade or work that has begun
  kChange,   // it stops instances or changes endpoints. An older client may not send it.
  kNewWork,  // it also gives the host something to run or to keep. An older shim gets none.
};
template <typename T>
RequestEffect effectOf();

// A whole request or reply as payload bytes.
template <typename T>
std::string encodeRequest(const T& request);
template <typename T>
std::string encodeReply(const T& reply);
std::string encodeError(const Error& error);

// What came back: the decoded reply, or the peer's error as it was there.
template <typename T>
[[nodiscard]] Result<T> decodeReply(std::string_view payload);

}  // namespace cctl::protocol
