#include "server.h"

#include <netinet/in.h>
#include <poll.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdint>
#include <cstdlib>
#include <string>

Server::Server(int port) : listener_(::socket(AF_INET, SOCK_STREAM, 0)) {
  const int on = 1;
  ::setsockopt(listener_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<std::uint16_t>(port));
  if (::bind(listener_, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0 ||
      ::listen(listener_, SOMAXCONN) != 0)
    std::abort();
}

void Server::serveFor(std::chrono::milliseconds timeout) const {
  pollfd waiting{listener_, POLLIN, 0};
  if (::poll(&waiting, 1, static_cast<int>(timeout.count())) <= 0) return;
  const int client = ::accept(listener_, nullptr, nullptr);
  std::string request(4096, '\0');
  if (::read(client, request.data(), request.size()) > 0 && request.rfind("GET /crash", 0) == 0)
    *static_cast<volatile char*>(
        ::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)) = 1;
  const std::string answer = "HTTP/1.0 200 OK\r\n\r\n" + std::to_string(::getpid());
  ::send(client, answer.data(), answer.size(), MSG_NOSIGNAL);
  ::close(client);
}
