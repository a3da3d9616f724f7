#include "ops/queries/client.h"

namespace cctl::ops {

bool isLoopbackEnd(std::string_view end) {
  return end.substr(0, 4) == "127." || end.substr(0, 6) == "[::1]:";
}

std::string addressOfEnd(const std::string& end) {
  std::string address = end.substr(0, end.rfind(':'));
  if (address.size() > 2 && address.front() == '[') address = address.substr(1, address.size() - 2);
  return address;
}

}  // namespace cctl::ops
