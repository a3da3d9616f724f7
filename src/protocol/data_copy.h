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

#include "model/core/container.h"
#include "protocol/backup_state.h"
#include "protocol/declare.h"
#include "protocol/disks.h"

namespace cctl::protocol {

// Starts the tag of the copy that a move leaves; see DataCopyRef.
constexpr char kMovedCopyTag[] = "moved-";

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
  std::string account{};     // of `user: auto`; it is created first, so that it can own its files
  std::string volume{};      // the archive is the content of only this volume
  bool has_volumes = false;  // the service has an image, even if it has never started here
};
struct DataSummary {
  std::string digest;     // SHA-256 of paths, types, modes, times, links and contents
  uint64_t entries = 0;   // files, directories and links below the data directory
  uint64_t bytes = 0;     // of all files
  BackupRecord backup{};  // of the source
};

// Makes the staged copy the data directory. kCorrupt if the copy has another digest.
struct DataCommitRequest {
  InstanceRef instance;
  std::string digest;
  Caller caller;
  std::string volume{};
  BackupRecord backup{};  // of a move
};
struct DataCommitReply {
  std::string set_aside;  // the new path of the previous data; empty: there was none
};

// The storage that a spec asks for.
struct StorageUse {
  bool stateful = false;
  std::map<std::string, std::string> volumes{};  // the path inside, by name
  std::vector<HostMount> mounts{};
  std::vector<std::string> named_paths{};  // inside those, as far as the settings mention them
  bool operator==(const StorageUse&) const = default;
};
// A place with files that would be mounted higher or lower, where the program does not find them.
struct ShiftedPlace {
  std::string path{};
  std::string from{}, to{};        // inside the container
  bool may_be_rearranged = false;  // it would look the same if somebody had moved the files to fit
  bool operator==(const ShiftedPlace&) const = default;
};
// How the host's storage compares with the instance's record and with a StorageUse.
struct StorageVerdict {
  std::string absent{};               // why a place is not the one that the instance has used
  std::vector<std::string> filled{};  // the volumes with files, or else the data directory
  std::vector<std::string> left{};    // a few volumes with files that the spec no longer has
  std::string displaced{};            // a place with files,
  std::string displaced_by{};         // and the empty one that the container would get instead
  std::optional<ShiftedPlace> shifted{};
  bool operator==(const StorageVerdict&) const = default;
};

// Allowed while the instance runs.
struct DataInfoRequest {
  InstanceRef instance;
  bool whole = false;                  // otherwise it inspects at most 2,000 entries
  std::string set_aside{};             // inspects this earlier copy instead; see DataCopyRef
  std::optional<StorageUse> use{};     // nullopt: that of the last start, without its mounts
  std::string volume{};                // for `in_place`
  bool finds_sqlite = false;           // for `has_sqlite`
  std::vector<std::string> lasting{};  // paths in the data directory, or "."; for `lasting_files`
  std::vector<std::string> skipped{};  // paths below those whose files do not count
  bool ignores_debris = false;         // in `lasting_files`; see isDebris()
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
  bool is_noted = false;      // a stateful instance has used a data directory on this host
  bool is_unknown = false;    // its files come from no import, and no backup was made of them
  bool in_place = false;      // an import is unpacked inside it, so the instance must stop first
  std::string unwritable{};   // why the mark of a handover could not be stored
  bool is_read_only = false;  // its file system is, so its files cannot change
  StorageVerdict storage{};
  LayerDatabases layer_databases{};  // a few, of its running containers
  bool has_sqlite = false;
  // One file of each such path that has any, apart from logs and caches.
  std::vector<std::string> lasting_files{};
  bool operator==(const DataInfo&) const = default;
};

// Makes the present storage the instance's own, whatever it has used before. The copy that a move
// has left returns to its place. It deletes nothing. A shim that reports `absent` serves it.
struct DataAcceptRequest {
  InstanceRef instance;
  Caller caller;
};  // → Empty

struct DataListRequest {
  std::string service;  // empty: all
};
struct DataCopyRef {
  InstanceRef instance;
  std::string set_aside{};         // the TAG of data.old-TAG; empty: the data directory
  std::optional<DataInfo> info{};  // nullopt: not quick to inspect, so it takes a DataInfoRequest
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
