// Copies an instance's data directory between hosts (PROTOCOL.md, "Data directories").
//
// The client sends DataWriteRequest to the target and waits for its first item. It then relays the
// data frames of DataReadRequest on the source, and sends the end frame. Finally it sends
// DataCommitRequest to the target, with the digest that the source reported.
//
// All three are kRefused while the instance or a one-off command of it runs on that host. An empty
// item arrives every 10 s while one is pending.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/declare.h"

namespace cctl::protocol {

// Listed in HelloReply::features by a shim that serves these requests.
constexpr char kDataCopyFeature[] = "data-copy";
// For DataListRequest, the optional fields of these requests, and `in_handover`.
constexpr char kHandoverFeature[] = "handover";
// For `compressed` in these requests.
constexpr char kCompressedCopyFeature[] = "compressed-copy";

// Data frames with an archive; reply DataSummary. kNotFound if there is no data directory.
struct DataReadRequest {
  InstanceRef instance;
  Caller caller;
  bool live = false;        // the instance may run, and its files may change
  bool compressed = false;  // each frame by itself, so a relay must not split or join them
};
// Unpacks the archive into a staging directory, syncs it and reads it back; reply DataSummary.
// The instance need not be known on this host.
struct DataWriteRequest {
  InstanceRef instance;
  Caller caller;
  // The instance may run. All files get the owner of its data directory, unless that is root.
  bool imports = false;
  bool compressed = false;
  std::string account{};  // of `user: auto`; it is created first, so that it can own its files
};
struct DataSummary {
  std::string digest;    // SHA-256 of paths, types, modes, times, links and contents
  uint64_t entries = 0;  // files, directories and links below the data directory
  uint64_t bytes = 0;    // of all files
};

// Makes the staged copy the data directory. kCorrupt if the copy has another digest.
struct DataCommitRequest {
  InstanceRef instance;
  std::string digest;
  Caller caller;
};
struct DataCommitReply {
  std::string set_aside;  // the new path of the previous data; empty: there was none
};

// Allowed while the instance runs.
struct DataInfoRequest {
  InstanceRef instance;
  bool whole = false;       // otherwise it inspects at most 2,000 entries
  std::string set_aside{};  // inspects this earlier copy instead; see DataCopyRef
};
struct DataInfo {
  bool empty = true;                   // also if there is no data directory
  std::optional<WallTime> written_at;  // the newest modification time; nullopt if it is empty
  uint64_t bytes = 0;
  bool partial = false;            // there are more entries, so the values are lower bounds
  uint64_t space = 0;              // the bytes that a copy takes on a disk
  std::optional<uint64_t> free{};  // of the file system
  std::vector<std::string> outside_links{};  // a few, as "PATH -> TARGET"
  std::string unreadable{};                  // why it cannot be copied
  std::string irreplaceable{};               // why a copy cannot take its place
  bool is_noted = false;  // a stateful instance has used a data directory on this host
  std::string absent{};   // why the present one is not that directory
};

// Makes the present data directory the instance's own, whatever it has used before. It deletes
// nothing. A shim that reports DataInfo::absent serves it.
struct DataAcceptRequest {
  InstanceRef instance;
  Caller caller;
};  // → Empty

struct DataListRequest {
  std::string service;  // empty: all
};
struct DataCopyRef {
  InstanceRef instance;
  std::string set_aside{};  // the TAG of data.old-TAG; empty: the data directory
};
struct DataList {
  std::vector<DataCopyRef> copies;
};

CCTL_DECLARE_REQUEST(DataReadRequest);
CCTL_DECLARE_REQUEST(DataWriteRequest);
CCTL_DECLARE_REQUEST(DataCommitRequest);
CCTL_DECLARE_REQUEST(DataInfoRequest);
CCTL_DECLARE_REQUEST(DataAcceptRequest);
CCTL_DECLARE_REPLY(DataSummary);
CCTL_DECLARE_REPLY(DataCommitReply);
CCTL_DECLARE_REPLY(DataInfo);
CCTL_DECLARE_REQUEST(DataListRequest);
CCTL_DECLARE_REPLY(DataList);

}  // namespace cctl::protocol
