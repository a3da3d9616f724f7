// Checks what a program registers with an agent against what clusterctl runs on that host. Pure.
// A registration publishes nothing, because the endpoints come from the manifests.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "model/config/consul.h"
#include "serve/consul/local_naming.h"

namespace cctl::serve {

struct Registration {
  std::string id{};
  std::string name{};
  std::string address{};
  int port = 0;  // 0: none
  std::vector<std::string> tags{};
  bool has_metadata = false;
};

// As in Consul, keys may be in any case.
[[nodiscard]] Result<Registration> parseRegistration(std::string_view body);

// `instances` are those on this host of the service that the name stands for. kRefused, with the
// remedy, if clients would not find the program. Otherwise it returns what will be published in
// another way than the program asks.
[[nodiscard]] Result<std::vector<std::string>> checkRegistration(
    const Registration& registration, const ConsulAgentConfig& config,
    const std::vector<LocalInstance>& instances);

}  // namespace cctl::serve
