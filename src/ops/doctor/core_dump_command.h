// The advice for a host whose kernel gives cores to systemd-coredump.
#pragma once

#include <fmt/format.h>

#include <string>
#include <string_view>

namespace cctl::ops {

// The arguments of a clusterctl command that saves a core on the host, and prints its path. A core
// holds the service's secrets, so it goes into a new file of mode 0600. `coredumpctl -o` would
// follow links, and leave the file readable by every user.
inline std::string coreDumpCommand(std::string_view host, std::string_view pid) {
  return fmt::format(
      "exec {0} -- sh -c 'f=$(mktemp /var/tmp/core.{1}.XXXXXX) && sudo coredumpctl dump {1} >$f && "
      "echo $f'",
      host, pid);
}

}  // namespace cctl::ops
