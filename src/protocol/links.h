// The requests about the links of a host (PROTOCOL.md, "Links").
#pragma once

#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

// A loopback port that the host's forwarder connects to the ready endpoints of `target`.
struct Link {
  std::string service;  // whose manifest has it
  std::string name;
  std::string target;
  std::string port;               // the name of the target's port
  std::optional<int> instance{};  // nullopt: any
  Millis wait{30'000};            // how long a new connection waits for an endpoint
  int local_port = 0;             // 0: not chosen yet
  int inside_port = 0;            // in the private network of a container; 0: the same number

  bool to_loopback = false;  // the target's port is `local`, so only this host's endpoints count
  bool waits_once = false;   // `wait` counts for each outage; only the shim sets it
  bool fails_if_stopped = false;  // see LinksStoppedRequest
  bool follows_primary = false;   // it is never balanced
  // Not 0 if the manifest has chosen `local_port`. An edited link keeps that port, and the shim
  // gives it a higher number. Of the generations that have the port, the highest number wins.
  int port_claim = 0;
  // Its host's value of the `prefer` label; empty: it prefers none. Only the shim sets it.
  std::string zone{};

  bool hasChosenPort() const { return port_claim != 0; }
  int programPort() const { return inside_port != 0 ? inside_port : local_port; }
  bool operator==(const Link&) const = default;
};

// A link on one host. The connections are those of all instances and runs of its service there.
struct LinkStatus {
  std::string service;
  std::string name;
  std::string target;
  int local_port = 0;
  int endpoints = 0;  // ready ones
  int open = 0;
  int waiting = 0;        // accepted, but not yet connected to an endpoint
  uint64_t failed = 0;    // without an endpoint or without its answer, since the forwarder started
  std::string problem{};  // why it does not forward
  // Only with `prefer`: the connections that have reached an endpoint, and those to another zone.
  uint64_t connected = 0;
  uint64_t crossed = 0;
  bool operator==(const LinkStatus&) const = default;
};

// Gives each link its loopback port: the chosen one, the one that it already has on this host, or
// else a free one of the pool. It is held for a minute. A link forwards once a generation or a run
// has it.
struct LinksReserveRequest {
  std::vector<Link> links;
  int pool_low = 0;
  int pool_high = 0;
};
struct ReservedLinks {
  std::vector<Link> links;  // in the order of the request
};

// An operator has stopped instances of `target`. Until its endpoints are newer than `revision`, a
// link with `fails_if_stopped` does not wait if it has none of them. The shim does not store this.
struct LinksStoppedRequest {
  std::string target;
  uint64_t revision = 0;
};

// Where this host's links to a replica set would lead. The shim then watches it for some seconds.
struct PrimaryRequest {
  std::string service;
};
struct PrimaryReply {
  bool is_settled = true;  // every member has answered or timed out
  std::optional<int> index{};
};

struct LinksRequest {};
struct LinksReply {
  std::vector<LinkStatus> links;
};

// Whether the two may share a loopback port: they differ at most in how they wait and in their
// ports' numbers.
bool isSameLink(const Link& a, const Link& b);

CCTL_DECLARE_REQUEST(LinksReserveRequest);
CCTL_DECLARE_REQUEST(LinksStoppedRequest);
CCTL_DECLARE_REQUEST(LinksRequest);
CCTL_DECLARE_REQUEST(PrimaryRequest);
CCTL_DECLARE_REPLY(PrimaryReply);
CCTL_DECLARE_REPLY(ReservedLinks);
CCTL_DECLARE_REPLY(LinksReply);

}  // namespace cctl::protocol
