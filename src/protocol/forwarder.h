// The messages between a supervisor and a forwarder (PROTOCOL.md, "The forwarder"). After an
// upgrade the two are different builds, so each side ignores messages and fields that it does not
// know.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/declare.h"
#include "protocol/links.h"

namespace cctl::protocol {

constexpr int kForwarderFormat = 1;

struct TcpAddress {
  std::string ip;
  int port = 0;
  std::string source{};  // for a loopback `ip`: the host's published address
  auto operator<=>(const TcpAddress&) const = default;
};

// The endpoints of one zone, and their part of a link's new connections.
struct ZoneShare {
  std::vector<TcpAddress> addresses{};
  int weight = 0;       // relative to the other zones
  bool is_own = false;  // the link's host is in this zone
  bool operator==(const ZoneShare&) const = default;
};

// ---- in both directions ----

// Adds or updates a link. Its listening socket is attached if the receiver may lack it.
struct RouteMessage {
  Link link;
  std::vector<TcpAddress> ready{};
  bool stopped = false;              // no endpoint is to be expected, so no connection waits
  bool resets_others = false;        // the open connections to any other address
  std::vector<TcpAddress> silent{};  // those of `ready` whose host is down
  std::vector<ZoneShare> zones{};    // they divide `ready`; empty: the link prefers no zone
  bool operator==(const RouteMessage&) const = default;
};

// ---- to a forwarder ----

// Closes the listening socket of a link. Its connections continue.
struct UnrouteMessage {
  int local_port = 0;
};
// Closes all listening sockets. The forwarder exits when its last connection has ended.
struct RetireMessage {};
struct SurveyMessage {
  uint64_t id = 0;
  std::vector<std::string> to{};  // "ADDRESS:PORT": also list the connections to these
};

// From a container's runner: the attached socket listens for this link too, until the runner ends.
struct EntranceMessage {
  int local_port = 0;
};

// ---- from a forwarder ----

// Follows one RouteMessage for each link that the forwarder has, when a supervisor connects.
struct GreetingMessage {
  int format = kForwarderFormat;
  std::string digest{};  // of its executable
  bool retired = false;
};

// An attempt to connect to this address has failed, or is late. At most once a second.
struct SuspectMessage {
  TcpAddress address;
};

// Connections that a service has made through its links to `target`, since the last such message.
struct UseMessage {
  std::string service;
  std::string target;
  uint64_t connections = 0;
};

// The forwarder has refused a connection, because it has as many as it can hold.
struct ShortageMessage {
  std::string service;  // that has the most
  uint64_t held = 0;    // by that service
  uint64_t most = 0;
};

struct LinkCounts {
  int local_port = 0;
  int open = 0;
  int waiting = 0;
  uint64_t failed = 0;
  uint64_t connected = 0;  // see LinkStatus
  uint64_t crossed = 0;
};
// Each end is "ADDRESS:PORT".
struct ForwardedConnection {
  std::string client;    // the program's socket
  std::string listener;  // its peer
  std::string local;     // the forwarder's socket to the endpoint
  std::string peer;      // the endpoint
  int runner = 0;        // the PID of the runner, if the program is in a private network
};
// The answer to a SurveyMessage.
struct ReportMessage {
  uint64_t id = 0;
  std::vector<LinkCounts> links{};
  std::vector<ForwardedConnection> connections{};
};

CCTL_DECLARE_REQUEST(RouteMessage);
CCTL_DECLARE_REQUEST(UnrouteMessage);
CCTL_DECLARE_REQUEST(EntranceMessage);
CCTL_DECLARE_REQUEST(RetireMessage);
CCTL_DECLARE_REQUEST(SurveyMessage);
CCTL_DECLARE_REQUEST(GreetingMessage);
CCTL_DECLARE_REQUEST(ReportMessage);
CCTL_DECLARE_REQUEST(SuspectMessage);
CCTL_DECLARE_REQUEST(UseMessage);
CCTL_DECLARE_REQUEST(ShortageMessage);

}  // namespace cctl::protocol
