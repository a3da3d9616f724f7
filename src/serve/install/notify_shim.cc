#include "serve/install/notify_shim.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <cstdlib>

#include "base/fd.h"

namespace cctl::serve {

Result<void> notifyShim(const std::string& state) {
  const char* const variable = std::getenv("NOTIFY_SOCKET");
  if (variable == nullptr) return {};
  const std::string_view path = variable;
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  path.copy(address.sun_path, sizeof(address.sun_path) - 1);
  const Fd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket || ::sendto(socket.get(), state.data(), state.size(), MSG_NOSIGNAL,
                          reinterpret_cast<const sockaddr*>(&address), sizeof(address)) < 0)
    return failErrno(errno, "NOTIFY_SOCKET");
  return {};
}

}  // namespace cctl::serve
