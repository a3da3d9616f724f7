// Checks whether a service can run on a host, before its release is sent there.
#pragma once

#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "model/core/release_info.h"
#include "ops/core/operation.h"
#include "protocol/staging.h"
#include "release/fit.h"
#include "release/host_facts.h"
#include "release/library_search.h"
#include "release/requirements.h"

namespace cctl::ops {

// Whether the error means that no shim answers the request: it is too old, or this is a dry run on
// a host without one.
bool isUnknownRequest(const HostConnection& host, const Error& error);

// Asks the shim, or else runs a shell script. `names` are those of protocol::HostFactsRequest.
[[nodiscard]] Result<release::ProbedHost> askFacts(HostConnection& host,
                                                   const std::vector<std::string>& names,
                                                   const CancelToken* cancel);
// Only the script, for a connection without a shim.
[[nodiscard]] Result<release::ProbedHost> runFactsScript(HostConnection& host,
                                                         const std::vector<std::string>& names,
                                                         const CancelToken* cancel);

release::ProbedHost toProbedHost(const protocol::HostFactsReply& facts);

// One release and manifest against any number of hosts. Thread-safe.
class HostCheck {
 public:
  // `release` must outlive it.
  HostCheck(const ReleaseInfo& release, const Manifest& manifest);

  const std::vector<std::string>& factNames() const { return names_; }

  // An error with every reason if the service cannot run there: machine, libc, libraries,
  // interpreters, link targets, program and user. Otherwise a warning about ELF files that the
  // service is not known to use, or "".
  [[nodiscard]] Result<std::string> judge(const HostConnection& host,
                                          const release::ProbedHost& probed) const;

 private:
  release::Fit fitOf(const release::ProbedHost& host) const;

  const ReleaseInfo& release_;
  std::string user_;
  std::set<std::string> elf_in_use_;
  release::LibrarySearch libraries_;
  std::vector<release::Requirement> requirements_;
  std::vector<std::string> names_;

  // Hosts are mostly alike, and judging a large release takes time and memory.
  mutable std::mutex mutex_;
  mutable std::optional<release::ProbedHost> last_host_;
  mutable release::Fit last_fit_;
};

}  // namespace cctl::ops
