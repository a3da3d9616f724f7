// One call of grpc.health.v1.Health/Check on a new HTTP/2 connection without TLS (RFC 9113). Pure.
#pragma once

#include <string>
#include <string_view>

namespace cctl::shim {

// All that a client sends first. An empty `service` asks about the server as a whole.
std::string grpcHealthRequest(std::string_view authority, std::string_view service);
// The frame that acknowledges the server's settings.
std::string grpcSettingsAck();
// The frame before the client closes the connection.
std::string grpcGoAway();

struct GrpcHealthAnswer {
  bool has_settings = false;  // the server's have arrived
  bool is_complete = false;
  bool is_serving = false;
  std::string text{};  // of a complete answer, such as "NOT_SERVING"; it may quote the server
};

// `received` is everything that the server has sent so far.
GrpcHealthAnswer parseGrpcHealthAnswer(std::string_view received);

}  // namespace cctl::shim
