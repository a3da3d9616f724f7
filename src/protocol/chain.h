// The requests with which a command has hosts pass a pack on to each other. The shim forwards both
// to the process that does the work (shim/chain/), and that process's reports back.
#pragma once

#include <cstdint>
#include <string>

#include "base/clock.h"
#include "protocol/declare.h"
#include "protocol/messages.h"

namespace cctl::protocol {

// Offers a pack, as far as the host has it, to the peer that proves `key`. The items are
// ChainReports: one for each piece of news, and at least one in each chainReportPeriod(). It lasts
// until it is cancelled or its connection ends. kLocked if the service's pack is in another chain.
struct ChainServeRequest {
  std::string service{};
  std::string id{};  // as in PackPutRequest
  uint64_t size = 0;
  std::string sha256{};
  std::string key{};      // 64 hex digits
  std::string address{};  // to listen on
  int pool_low = 0;
  int pool_high = 0;
  uint64_t unpacked_size = 0;  // kNoSpace unless the host has room for this and the pack
  uint64_t rate = 0;           // the most bytes to send in a second; 0: no limit
  bool is_kept = false;        // serve the kept pack of an installed release, or reply kNotFound
};

struct ChainReport {
  int port = 0;
  uint64_t offset = 0;  // how much of the pack the host has
  int hop = 0;          // that of the last ChainFetchRequest, which the rest is about
  bool is_connected = false;
  std::string problem{};  // why the connection has failed
  bool is_fatal = false;  // the problem is the host's own, and ends the request
};

// From 200 ms in a new chain to 1.5 s in a long one. The sender must acknowledge each
// report of each host, and a chain that lasts long has a slow link or can afford later repairs.
Millis chainReportPeriod(Millis age);

// Makes a host that serves a pack fetch the rest of it from another one, in place of any earlier
// source. The reply is Empty, and the reports say how it goes.
struct ChainFetchRequest {
  std::string service{};
  int hop = 0;            // the command's number for this request
  std::string address{};  // empty: only stop fetching
  int port = 0;
};

CCTL_DECLARE_REQUEST(ChainServeRequest);
CCTL_DECLARE_REQUEST(ChainFetchRequest);
CCTL_DECLARE_REQUEST(ChainReport);
CCTL_DECLARE_REPLY(ChainReport);

}  // namespace cctl::protocol
