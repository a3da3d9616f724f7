// Sends requests to the ready endpoints of `orders` in turn, and prints each answer. It never
// repeats a request, so that the test sees every failure.
#include <clusterctl/naming.h>
#include <clusterctl/ready.h>
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <iostream>
#include <string>
#include <thread>

namespace {

// Empty if the request fails.
std::string get(const clusterctl::Endpoint& endpoint) {
  addrinfo* address = nullptr;
  const std::string port = std::to_string(endpoint.port("http"));
  if (::getaddrinfo(endpoint.address.c_str(), port.c_str(), nullptr, &address) != 0) return {};
  const int fd = ::socket(address->ai_family, SOCK_STREAM, 0);
  const std::string request = "GET / HTTP/1.0\r\n\r\n";
  std::string answer;
  if (::connect(fd, address->ai_addr, address->ai_addrlen) == 0 &&
      ::send(fd, request.data(), request.size(), MSG_NOSIGNAL) > 0) {
    std::array<char, 4096> buffer{};
    for (ssize_t size = 0; (size = ::read(fd, buffer.data(), buffer.size())) > 0;)
      answer.append(buffer.data(), static_cast<std::size_t>(size));
  }
  ::close(fd);
  ::freeaddrinfo(address);
  return answer;
}

std::string outcomeOf(const std::string& answer) {
  if (answer.rfind("HTTP/1.1 200", 0) != 0) return "failed: " + answer;
  return "200 " + answer.substr(answer.find("\r\n\r\n") + 4);
}

}  // namespace

int main() {
  clusterctl::NamingThread naming;
  naming.watch("orders");
  if (!naming.waitFor("orders", std::chrono::minutes(1))) return 1;
  clusterctl_ready();
  for (std::size_t turn = 0;; ++turn) {
    const auto ready = naming.find("orders")->ready();
    std::cout << outcomeOf(ready.empty() ? "no endpoint" : get(ready[turn % ready.size()]))
              << std::endl;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}
