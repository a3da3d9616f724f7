#include "shim/supervise/grpc_health.h"

#include <fmt/format.h>

#include <array>
#include <charconv>
#include <cstdint>
#include <map>
#include <optional>

#include "shim/supervise/hpack.h"

namespace cctl::shim {
namespace {

enum class Http2Type : uint8_t {
  kData = 0,
  kHeaders = 1,
  kResetStream = 3,
  kSettings = 4,
  kGoAway = 7,
  kContinuation = 9,
};
constexpr uint8_t kHttp2EndStream = 0x01;  // in SETTINGS, it is ACK
constexpr uint8_t kHttp2EndHeaders = 0x04;
constexpr uint8_t kHttp2Padded = 0x08;
constexpr uint8_t kHttp2Priority = 0x20;
constexpr size_t kHttp2FrameHead = 9;
constexpr size_t kHttp2PrioritySize = 5;
constexpr uint32_t kCallStream = 1;
constexpr size_t kGrpcMessageHead = 5;  // whether it is compressed, and its size

constexpr std::array kServingStatuses = {"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"};
constexpr std::array kGrpcStatuses = {
    "OK",        "CANCELLED",      "UNKNOWN",           "INVALID_ARGUMENT",   "DEADLINE_EXCEEDED",
    "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION",
    "ABORTED",   "OUT_OF_RANGE",   "UNIMPLEMENTED",     "INTERNAL",           "UNAVAILABLE",
    "DATA_LOSS", "UNAUTHENTICATED"};

// ---- The request ----

std::string toBigEndian(size_t number, unsigned bytes) {
  std::string text;
  while (bytes-- > 0) text += static_cast<char>((number >> (8 * bytes)) & 0xFFU);
  return text;
}

std::string toVarint(size_t number) {
  std::string text;
  for (; number >= 0x80; number >>= 7U) text += static_cast<char>(0x80U | (number & 0x7FU));
  return text + static_cast<char>(number);
}

std::string http2Frame(Http2Type type, uint8_t flags, uint32_t stream, const std::string& payload) {
  return toBigEndian(payload.size(), 3) + static_cast<char>(type) + static_cast<char>(flags) +
         toBigEndian(stream, 4) + payload;
}

// Neither text may be longer than 126 bytes.
std::string plainHttp2Header(std::string_view name, std::string_view value) {
  return toBigEndian(name.size(), 2).append(name) + toBigEndian(value.size(), 1).append(value);
}

// ---- The answer ----

uint32_t fromBigEndian(std::string_view bytes) {
  uint32_t number = 0;
  for (const char byte : bytes) number = (number << 8U) | static_cast<uint8_t>(byte);
  return number;
}

std::optional<uint64_t> takeVarint(std::string_view& bytes) {
  uint64_t number = 0;
  for (unsigned shift = 0; shift < 64 && !bytes.empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(bytes.front());
    bytes.remove_prefix(1);
    number |= uint64_t{byte & 0x7FU} << shift;
    if (byte < 0x80) return number;
  }
  return std::nullopt;
}

// Field 1 of the HealthCheckResponse in `body`. Other fields are skipped.
std::optional<uint64_t> servingStatusIn(std::string_view body) {
  if (body.size() < kGrpcMessageHead || body.front() != 0 ||
      fromBigEndian(body.substr(1, 4)) != body.size() - kGrpcMessageHead)
    return std::nullopt;
  body.remove_prefix(kGrpcMessageHead);
  uint64_t status = 0;
  while (!body.empty()) {
    const uint64_t key = takeVarint(body).value_or(0);
    const uint64_t wire_type = key & 7U;
    std::optional<uint64_t> number;  // a value, or the size of one
    if (wire_type == 0 || wire_type == 2) number = takeVarint(body);
    if (wire_type == 1 || wire_type == 5) number = wire_type == 1 ? 8 : 4;
    if (key == 0 || !number || (wire_type != 0 && *number > body.size())) return std::nullopt;
    if (wire_type != 0) body.remove_prefix(*number);
    if (key == 8) status = *number;
  }
  return status;
}

std::string withoutPercentCodes(std::string_view text) {
  std::string plain;
  for (size_t at = 0; at < text.size(); ++at) {
    const std::string_view digits = text.substr(at + 1, 2);
    uint8_t byte = 0;
    const bool is_code =
        text[at] == '%' && digits.size() == 2 &&
        std::from_chars(digits.begin(), digits.end(), byte, 16).ptr == digits.end();
    plain += is_code ? static_cast<char>(byte) : text[at];
    if (is_code) at += 2;
  }
  return plain;
}

std::string describeGrpcError(const std::string& code, const std::string& message) {
  std::string name = code;
  for (size_t i = 0; i < kGrpcStatuses.size(); ++i)
    if (code == std::to_string(i)) name = kGrpcStatuses[i];
  const char* meaning = name == "NOT_FOUND"       ? " (the server does not know that service)"
                        : name == "UNIMPLEMENTED" ? " (the server has no grpc.health.v1.Health)"
                                                  : "";
  return fmt::format("gRPC status {}{}{}{}", name, meaning, message.empty() ? "" : ": ",
                     withoutPercentCodes(message));
}

// Collects the call's stream from the frames of the connection.
class GrpcCallReader {
 public:
  GrpcHealthAnswer read(std::string_view received) {
    // A server's first frame has its settings.
    if (received.size() > 3 && received[3] != static_cast<char>(Http2Type::kSettings))
      finish(describeOtherProtocol(received));
    while (!answer_.is_complete && received.size() >= kHttp2FrameHead) {
      const size_t size = fromBigEndian(received.substr(0, 3));
      if (received.size() - kHttp2FrameHead < size) break;
      onFrame(static_cast<Http2Type>(received[3]), static_cast<uint8_t>(received[4]),
              fromBigEndian(received.substr(5, 4)) & kStreamMask,
              received.substr(kHttp2FrameHead, size));
      received.remove_prefix(kHttp2FrameHead + size);
    }
    return answer_;
  }

 private:
  static constexpr uint32_t kStreamMask = 0x7FFF'FFFF;
  static constexpr std::string_view kTlsAlert = "\x15\x03";
  static constexpr char kMalformed[] = "its HTTP/2 answer is malformed";

  static std::string describeOtherProtocol(std::string_view received) {
    if (received.starts_with(kTlsAlert)) return "the port speaks TLS, which needs an exec probe";
    return fmt::format("the port speaks no gRPC, and answered: {}",
                       received.substr(0, received.find_first_of("\r\n")).substr(0, 100));
  }

  void finish(std::string text, bool is_serving = false) {
    answer_ = {answer_.has_settings, true, is_serving, std::move(text)};
  }

  void onFrame(Http2Type type, uint8_t flags, uint32_t stream, std::string_view payload) {
    if (type == Http2Type::kSettings) answer_.has_settings = true;
    // A server that shuts down still answers the streams up to the one that it names.
    if (type == Http2Type::kGoAway &&
        (fromBigEndian(payload.substr(0, 4)) & kStreamMask) < kCallStream)
      finish("the server refused the call with GOAWAY");
    if (stream != kCallStream) return;
    if (type == Http2Type::kResetStream)
      finish(
          fmt::format("the server reset the call, with HTTP/2 error {}", fromBigEndian(payload)));
    if (type == Http2Type::kData || type == Http2Type::kHeaders) {
      if (!stripFraming(type, flags, payload)) return finish(kMalformed);
      has_ended_ = (flags & kHttp2EndStream) != 0;
    } else if (type != Http2Type::kContinuation) {
      return;
    }
    (type == Http2Type::kData ? body_ : block_) += payload;
    if (type != Http2Type::kData && (flags & kHttp2EndHeaders) == 0) return;
    const auto fields = decoder_.decode(block_);
    if (!fields) return finish(kMalformed);
    block_.clear();
    for (const HpackField& field : *fields) headers_[field.name] = field.value;
    if (has_ended_) judge();
  }

  static bool stripFraming(Http2Type type, uint8_t flags, std::string_view& payload) {
    const bool is_padded = (flags & kHttp2Padded) != 0;
    const bool has_priority = type == Http2Type::kHeaders && (flags & kHttp2Priority) != 0;
    const size_t front = (is_padded ? 1 : 0) + (has_priority ? kHttp2PrioritySize : 0);
    const size_t back = is_padded ? fromBigEndian(payload.substr(0, 1)) : 0;
    if (front + back > payload.size()) return false;
    payload = payload.substr(front, payload.size() - front - back);
    return true;
  }

  void judge() {
    const std::string& code = headers_["grpc-status"];
    const std::optional<uint64_t> status = servingStatusIn(body_);
    if (code.empty())
      finish(fmt::format("HTTP/2 status {}, and no gRPC status", headers_[":status"]));
    else if (code != "0")
      finish(describeGrpcError(code, headers_["grpc-message"]));
    else if (!status)
      finish("its answer is no HealthCheckResponse");
    else if (*status >= kServingStatuses.size())
      finish(fmt::format("serving status {}", *status));
    else
      finish(kServingStatuses[*status], *status == 1);
  }

  GrpcHealthAnswer answer_;
  HpackDecoder decoder_;
  std::string block_;  // of headers, until it is complete
  std::string body_;
  std::map<std::string, std::string> headers_;  // and trailers
  bool has_ended_ = false;
};

}  // namespace

std::string grpcHealthRequest(std::string_view authority, std::string_view service) {
  const std::string headers =
      plainHttp2Header(":method", "POST") + plainHttp2Header(":scheme", "http") +
      plainHttp2Header(":path", "/grpc.health.v1.Health/Check") +
      plainHttp2Header(":authority", authority) +
      plainHttp2Header("content-type", "application/grpc") + plainHttp2Header("te", "trailers") +
      plainHttp2Header("user-agent", "clusterctl-shim");
  const std::string message =
      service.empty() ? "" : ("\x0A" + toVarint(service.size())).append(service);
  return "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + http2Frame(Http2Type::kSettings, 0, 0, "") +
         http2Frame(Http2Type::kHeaders, kHttp2EndHeaders, kCallStream, headers) +
         http2Frame(Http2Type::kData, kHttp2EndStream, kCallStream,
                    toBigEndian(message.size(), kGrpcMessageHead) + message);
}

std::string grpcSettingsAck() { return http2Frame(Http2Type::kSettings, kHttp2EndStream, 0, ""); }

std::string grpcGoAway() { return http2Frame(Http2Type::kGoAway, 0, 0, std::string(8, '\0')); }

GrpcHealthAnswer parseGrpcHealthAnswer(std::string_view received) {
  return GrpcCallReader().read(received);
}

}  // namespace cctl::shim
