#include "shim/supervise/grpc_health.h"

#include <doctest/doctest.h>

#include "shim/supervise/hpack.h"

namespace cctl::shim::grpc_health_test {
namespace {

using namespace std::string_literals;

std::string frame(char type, char flags, const std::string& payload, char stream = 1) {
  return "\0\0"s + static_cast<char>(payload.size()) + type + flags + "\0\0\0"s + stream + payload;
}

std::string field(const std::string& name, const std::string& value) {
  return "\x40"s + static_cast<char>(name.size()) + name + static_cast<char>(value.size()) + value;
}

std::string answerWith(const std::string& message, const std::string& status = "0") {
  return frame(4, 0, "", 0) + frame(1, 4, "\x88") +
         frame(0, 0, "\0\0\0\0"s + static_cast<char>(message.size()) + message) +
         frame(1, 5, field("grpc-status", status));
}

TEST_CASE("grpc health: only SERVING with the status OK passes, and only once it is complete") {
  const std::string good = answerWith("\x08\x01");
  CHECK(parseGrpcHealthAnswer(good).is_serving);
  for (size_t size = 0; size < good.size(); ++size)
    CHECK_FALSE(parseGrpcHealthAnswer(good.substr(0, size)).is_complete);
  CHECK(parseGrpcHealthAnswer(answerWith("\x12\x01x\x08\x01")).is_serving);
  const std::string settings = frame(4, 0, "", 0);
  const std::pair<std::string, std::string> failures[] = {
      {answerWith("\x08\x02"), "NOT_SERVING"},
      {answerWith(""), "UNKNOWN"},
      {answerWith("\x08"), "its answer is no HealthCheckResponse"},
      {answerWith("\x08\x01", "14"), "gRPC status UNAVAILABLE"},
      {settings + frame(1, 5, "\x8d"), "HTTP/2 status 404, and no gRPC status"},
      {settings + frame(1, 5, "\xff"), "its HTTP/2 answer is malformed"},
      {settings + frame(3, 0, "\0\0\0\7"s), "the server reset the call, with HTTP/2 error 7"},
      {settings + grpcGoAway(), "the server refused the call with GOAWAY"},
      {"\x15\3\1\0\2\2\x46"s, "the port speaks TLS, which needs an exec probe"},
      {"HTTP/1.1 400 No\r\n\r\n", "the port speaks no gRPC, and answered: HTTP/1.1 400 No"}};
  for (const auto& one : failures) {
    const GrpcHealthAnswer answer = parseGrpcHealthAnswer(one.first);
    CHECK(answer.text == one.second);
    CHECK_FALSE(answer.is_serving);
  }
}

TEST_CASE("grpc health: trailers may be padded and continued") {
  const std::string block = field("grpc-status", "7") + field("grpc-message", "no%20token");
  CHECK(parseGrpcHealthAnswer(frame(4, 0, "", 0) + frame(1, 9, "\2" + block.substr(0, 5) + "..") +
                              frame(9, 4, block.substr(5)))
            .text == "gRPC status PERMISSION_DENIED: no token");
}

// The bytes are those of RFC 7541, C.4.3 and C.6.1.
TEST_CASE("hpack: compressed texts and the dynamic table") {
  HpackDecoder decoder;
  const auto first = decoder.decode(
      "\x40\x88\x25\xa8\x49\xe9\x5b\xa9\x7d\x7f\x89\x25\xa8\x49\xe9\x5b\xb8\xe8\xb4\xbf"
      "\x61\x96\xd0\x7a\xbe\x94\x10\x54\xd4\x44\xa8\x20\x05\x95\x04\x0b\x81\x66\xe0\x82\xa6\x2d\x1b"
      "\xff");
  CHECK(first.value_or(std::vector<HpackField>()).at(1).value == "Mon, 21 Oct 2013 20:13:21 GMT");
  const HpackField again = decoder.decode("\xbf").value_or(std::vector<HpackField>()).at(0);
  CHECK(again.name == "custom-key");
  CHECK(again.value == "custom-value");
  CHECK_FALSE(decoder.decode("\xc0"));
}

}  // namespace
}  // namespace cctl::shim::grpc_health_test
