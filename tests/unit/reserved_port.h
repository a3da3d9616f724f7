// Ports for tests that must know a port before something binds it. reserved_port.py
// explains the method, and uses the same ports and names.
#pragma once

#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cstddef>
#include <random>
#include <stdexcept>

#include "base/fd.h"

namespace cctl::test {

// A TCP port that is free, and that no other test gets while this process lives.
inline uint16_t reservedPort() {
  std::random_device random;
  for (int attempt = 0; attempt < 1000; ++attempt) {
    const auto port = static_cast<uint16_t>(14000 + random() % 6000);
    sockaddr_un name{AF_UNIX, {}};
    const char* end = fmt::format_to(name.sun_path + 1, "clusterctl-test-port-{}", port);
    const auto size = static_cast<socklen_t>(end - reinterpret_cast<const char*>(&name));
    const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_ANY)}, {}};
    Fd claim(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const Fd probe(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (::bind(claim.get(), reinterpret_cast<const sockaddr*>(&name), size) != 0 ||
        ::bind(probe.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
      continue;
    (void)claim.release();
    return port;
  }
  throw std::runtime_error("no port from 14000 to 19999 is free");
}

}  // namespace cctl::test
