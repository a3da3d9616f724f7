// Parses the response to an HTTP probe (RFC 9112). Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cctl::shim {

struct HttpResponse {
  std::string status_line;  // of the final response; empty until that line is complete
  int status = 0;           // 0: the line is not an HTTP/1.x status line
  std::string body;         // as far as it was received, without chunk framing
  bool complete = false;    // the framing shows that nothing more will come
  std::string head{};       // the header section; empty until it is complete
};

// `received` is everything that the server has sent so far. Interim (1xx) responses are skipped
// (RFC 9110, section 15.2).
HttpResponse parseHttpResponse(std::string_view received);

// The first value of a header in `head`, or "".
std::string httpHeaderOf(std::string_view head, const std::string& name);

// An empty `accepted` list accepts 200 to 399.
bool isAcceptedStatus(int status, const std::vector<int>& accepted);

}  // namespace cctl::shim
