#include "ops/doctor/distribution_findings.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <map>

#include "base/text.h"
#include "model/core/utf8.h"

namespace cctl::ops {
namespace {

// A limit on the size of cores that needs no warning. It is systemd's default, which only the
// largest processes reach.
constexpr uint64_t kAmpleCollectorLimit = uint64_t{32} << 30;

Finding hostWarning(const HostName& host, Trouble trouble, std::string detail = {},
                    std::vector<std::string> names = {}) {
  return {host, trouble, Level::kWarning, std::move(detail), std::move(names)};
}

// Whether the host's collector would drop a large core. apport's limit is `limits.core` itself, and
// it deletes a larger core instead of cutting it.
bool losesLargeCores(const Manifest& manifest, const protocol::DoctorReply& reply) {
  const uint64_t wanted = manifest.limits.core.value_or(0);
  if (wanted == 0 || manifest.container) return false;
  if (reply.core_collector == "apport") return wanted < kAmpleCollectorLimit;
  return reply.collector_limit && *reply.collector_limit < std::min(wanted, kAmpleCollectorLimit);
}

void addCollectorLimit(const HostName& host, const std::vector<const Manifest*>& services,
                       const protocol::DoctorReply& reply, std::vector<Finding>& findings) {
  Finding finding = hostWarning(host, Trouble::kCollectorLimit, reply.core_collector);
  finding.limit = reply.collector_limit.value_or(0);
  for (const Manifest* manifest : services)
    if (losesLargeCores(*manifest, reply)) finding.names.push_back(manifest->service.str());
  if (!finding.names.empty()) findings.push_back(std::move(finding));
}

// "libc.so.6, libm.so.6, libz.so.1 and 2 other files"
std::string listReplacedFiles(const std::vector<std::string>& paths) {
  constexpr size_t kNamed = 3;
  std::vector<std::string> names;
  for (const std::string& path : paths)
    if (names.size() < kNamed) names.push_back(printable(path.substr(path.rfind('/') + 1)));
  const size_t rest = paths.size() - names.size();
  return fmt::format("{}{}", fmt::join(names, ", "),
                     rest == 0 ? "" : " and " + counted(rest, "other file"));
}

void addInstanceFindings(const HostName& host, const protocol::DoctorReply& reply,
                         std::vector<Finding>& findings) {
  std::map<std::string, std::vector<std::string>> by_login;
  for (const protocol::InstanceExam& one : reply.instances) {
    const std::string id = InstanceId{ServiceName(one.service), one.index}.text();
    if (!one.replaced_files.empty())
      findings.push_back(hostWarning(host, Trouble::kReplacedLibrary,
                                     listReplacedFiles(one.replaced_files), {id}));
    if (!one.ipc_user.empty()) by_login[one.ipc_user].push_back(id);
    if (one.swapped == 0) continue;
    findings.push_back(hostWarning(host, Trouble::kSwapped, "", {id}));
    findings.back().amount = one.swapped;
    findings.back().limit = one.memory_limit;
  }
  for (const auto& [login, ids] : by_login)
    findings.push_back(hostWarning(host, Trouble::kRemoveIpc, login, ids));
}

}  // namespace

std::vector<Finding> findDistributionTroubles(const HostName& host,
                                              const std::vector<const Manifest*>& services,
                                              const protocol::DoctorReply& reply) {
  std::vector<Finding> findings;
  addCollectorLimit(host, services, reply, findings);
  addInstanceFindings(host, reply, findings);
  if (reply.has_fapolicyd) findings.push_back(hostWarning(host, Trouble::kFapolicyd));
  return findings;
}

}  // namespace cctl::ops
