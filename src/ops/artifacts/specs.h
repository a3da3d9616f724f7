// Specs and releases on hosts: put there with a roll-out, fetched again for a roll-back, from
// wherever they are, and believed by their digests alone.
#pragma once

#include <string>
#include <vector>

#include "model/config/spec.h"
#include "ops/core/operation.h"
#include "protocol/releases.h"
#include "protocol/staging.h"
#include "release/release_store.h"

namespace cctl::ops {

// The last line of pushSpec's error if only full disks caused it.
constexpr char kAdviceOnFullHost[] = "\nmake room there, then repeat the command";

// To all of these hosts at once; the error names each that did not take it.
[[nodiscard]] Result<void> pushSpec(Operation& operation, const ServiceName& service,
                                    const std::string& text,
                                    const std::vector<HostConnection*>& hosts);

// All hosts of the inventory, those first where the service is placed: where its specs and releases
// most likely are.
std::vector<HostName> hostsToAsk(const Inventory& inventory, const Desired& desired);

// From the first of these hosts that has it. kNotFound when none that can be reached does.
[[nodiscard]] Result<Spec> fetchSpec(Operation& operation, const ServiceName& service,
                                     const std::string& digest, const std::vector<HostName>& hosts);

// The deployed spec with this version and digest, or nullopt if the inventory still matches it.
[[nodiscard]] Result<std::optional<Spec>> fetchSpecIfEdited(Operation& operation,
                                                            const ServiceName& service,
                                                            const Version& version,
                                                            const std::string& digest);

// What the service was, in today's inventory: its manifest and templates are the spec's.
Inventory withSpec(const Inventory& inventory, Spec spec);

std::vector<FileEntry> fileEntriesOf(const std::vector<protocol::ReleaseFile>& files);

// Into the store, from the first of these hosts that has it; each file and the whole are checked
// against `digest`. Without its signatures. kNotFound when none that can be reached does.
[[nodiscard]] Result<ReleaseInfo> fetchRelease(Operation& operation,
                                               const release::ReleaseStore& store,
                                               const ServiceName& service, const Version& version,
                                               const std::string& digest,
                                               const std::vector<HostName>& hosts,
                                               const ServiceName& stored_as = {});

struct HostFileList {
  std::vector<FileEntry> files;
  std::string programs;  // as in PushRequest; no digest covers it
  std::vector<std::string> private_paths;
};

// The file list from the first host that has the offered release, checked against its digest. An
// image's config and table are written below `directory`. kNotFound if no reachable host has it.
[[nodiscard]] Result<HostFileList> fetchFileList(Operation& operation,
                                                 const protocol::OfferRequest& offer,
                                                 const std::vector<HostName>& hosts,
                                                 const std::string& directory);

}  // namespace cctl::ops
