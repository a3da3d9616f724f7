// The service that runs the agent for Consul's clients.
#pragma once

namespace cctl {

// The shim binds its passed socket to 127.0.0.1, and that of any other service to all addresses.
inline constexpr char kConsulService[] = "clusterctl-consul";

}  // namespace cctl
