// Asks a host's proxy for pages (PROTOCOL.md, "Ingress").
#pragma once

#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

constexpr Millis kLongestVisit{10'000};  // for all pages of a request

struct VisitRequest {
  std::vector<std::string> urls;
};

struct PageAnswer {
  int status = 0;          // 0: there was no answer
  std::string location{};  // of a redirect
  // The instance that got the request. `host` is empty if the proxy has answered by itself.
  std::string service{};
  int index = 0;
  std::string host{};
};
struct VisitReply {
  std::vector<PageAnswer> pages{};  // in order, and up to the first without an answer
};

CCTL_DECLARE_REQUEST(VisitRequest);
CCTL_DECLARE_REPLY(VisitReply);

}  // namespace cctl::protocol
