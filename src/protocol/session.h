// The greeting that opens a connection to a shim, and the request that ends the shim.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/acceptor.h"
#include "protocol/messages.h"

namespace cctl::protocol {

struct HelloRequest {
  int protocol = kProtocolVersion;
  std::string client;  // version of clusterctl
};
struct HelloReply {
  int protocol = 0;
  std::string version;
  std::string digest;             // SHA-256 of the shim's executable
  int64_t commit_time = 0;        // of the shim's source, in seconds since the epoch; 0: unknown
  std::string boot_hook_problem;  // why services would stay down after a reboot; empty: they start
  std::string logout_risk;        // why systemd may harm a rootless shim's services, and the remedy
  std::string cluster;
  std::string host;
  std::string root;
  std::string advertise;               // the address found at bootstrap; may be empty
  std::vector<std::string> addresses;  // non-loopback IP addresses, the main one first
  std::string boot_id;
  // Of this host's acceptor: its UUID and the membership that it takes part in, or why it cannot
  // serve the registry.
  std::string acceptor;
  std::optional<Membership> membership;
  std::string registry_problem;
  std::string link_problem;  // why nothing could start this shim again
  int pid = 0;
  unsigned uid = 0;
  std::string user;  // the login that the shim runs as
  WallTime now{};
  std::vector<unsigned> operators{};    // the other uids that may control the shim
  std::vector<std::string> features{};  // only for an old client; see shim/control/old_clients.h
  bool chose_ipv4 = false;        // SSH reached the new host by IPv6, and it took its IPv4 address
  bool watched = false;           // a master has a watch open on this shim
  std::string cluster_release{};  // see cluster_facts.h; empty: it has not been told
  std::string default_user{};     // of a generation without `user`; empty: `user`
  std::vector<std::string> root_aliases{};  // further accounts with the UID 0
  std::string closed_dir{};      // `root`, or a directory above it, that other users cannot enter
  bool is_new_machine = false;   // as in HostFaults
  std::string basic_problem{};   // why this host does without `sandbox: basic`
  std::string strict_problem{};  // why it refuses `sandbox: strict`
};

struct ShutdownRequest {
  bool stop_services = false;
  bool replace = false;  // goes on as the executable that ROOT/shim/current names by now
  Caller caller;
};

}  // namespace cctl::protocol
