// Messages about the releases and specs that a host stores.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/messages.h"

namespace cctl::protocol {

struct ReleaseFile {
  std::string path;    // relative, no ".."
  std::string sha256;  // of the content; empty for a symbolic link
  uint64_t size = 0;
  bool executable = false;
  std::string link;  // target of a symbolic link; else empty
  bool operator==(const ReleaseFile&) const = default;
};

// Answered by one item PushNeed. When it names files, the client sends their contents one after the
// other as data frames, then the end frame; the reply says what became of it.
struct PushRequest {
  std::string service;
  std::string version;
  std::string digest;  // of the whole release
  std::vector<ReleaseFile> files;
  std::string by{};        // who, for the journal; so in the next two that have it
  bool share = false;      // the service cannot write to its release, so it may share files
  std::string programs{};  // what its programs need of a host; the shim only keeps this text
  std::vector<std::string> private_paths{};  // see model/core/private_paths.h
};
struct PushNeed {
  std::vector<uint32_t> files;  // indices into PushRequest::files; empty: all is here
};
struct PushReply {
  bool installed = false;  // false: it was there already
  uint64_t received = 0;   // bytes
};

struct ReleasesRequest {
  std::string service;  // empty: all
};
struct InstalledRelease {
  std::string service;
  std::string version;
  std::string digest;
  std::optional<WallTime> installed{};
};

// Items VerifyItem, reply Empty. Rehashes every file: slow on purpose.
struct VerifyRequest {
  std::string service;  // empty: all
};
struct VerifyItem {
  std::string service;
  std::string version;
  std::string digest;                 // recorded at install
  std::vector<std::string> problems;  // "bin/x: content differs"; empty: exact
  // For a running process instead of an installed release:
  std::optional<int> index;
  int pid = 0;
  std::string exe_sha256;  // of /proc/PID/exe
};

// What an installed release consists of, to bring it to a store that lacks it.
struct ReleaseShowRequest {
  std::string service;
  std::string version;
};
struct ReleaseContents {
  std::string digest;
  std::vector<ReleaseFile> files;
  std::vector<std::string> signatures{};     // as SignaturesRequest brought them, not judged here
  std::string programs{};                    // as in its PushRequest
  std::vector<std::string> private_paths{};  // likewise
};
// Keeps signature files beside an installed release, for whoever fetches it from here. Those that
// are there stay. Reply Empty; kNotFound without the release.
struct SignaturesRequest {
  std::string service;
  std::string version;
  std::vector<std::string> signatures;  // texts in the OpenSSH format (PROTOCOL.sshsig)
};
// Data frames with one file's bytes; reply Empty.
struct ReleaseReadRequest {
  std::string service;
  std::string version;
  std::string path;
};

// Removes releases and specs of a service that nothing here needs: none that runs, that a
// generation of an instance was made of, or that has cores, whatever the lists say. On a nearly
// full disk, it first removes the stopped earlier generations whose versions are not in `keep`.
struct PruneRequest {
  std::string service;
  std::vector<std::string> keep;        // versions
  std::vector<std::string> keep_specs;  // digests
  bool dry_run = false;                 // say only what would go
  Caller caller;
};
struct PrunedRelease {
  std::string version;
  uint64_t size = 0;    // bytes of its files
  std::string kept_by;  // why it stays; empty: removed
};
struct PruneReply {
  std::vector<PrunedRelease> releases;  // those that `keep` does not name
  int specs = 0;                        // removed
};

// ---- specs ------------------------------------------------------------------------------------

// Manifest, templates and version as canonicalSpec() writes them; SHA-256 of the text is its name.
struct SpecPutRequest {
  std::string service;
  std::string digest;
  std::string text;
};  // → Empty; the same again is fine
struct SpecGetRequest {
  std::string service;
  std::string digest;
};
struct SpecText {
  std::string text;
};

}  // namespace cctl::protocol
