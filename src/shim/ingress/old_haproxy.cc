#include "shim/ingress/old_haproxy.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdio>

#include "model/core/route.h"
#include "shim/ingress/proxy_listener.h"

namespace cctl::shim {
namespace {

using HaproxyVersion = std::array<int, 3>;

struct FaultyVersions {
  HaproxyVersion first;
  HaproxyVersion fixed;

  bool contains(const HaproxyVersion& version) const { return first <= version && version < fixed; }
  std::string condition() const {
    return fmt::format("version_atleast({}) && version_before({})", fmt::join(first, "."),
                       fmt::join(fixed, "."));
  }
};

// HAProxy's commit 3fc38593d fixes the first fault, and 473e0e54f the second.
constexpr FaultyVersions kHidesDroppedRequests[] = {
    {{2, 6, 0}, {2, 6, 18}}, {{2, 7, 0}, {2, 8, 10}}, {{2, 9, 0}, {2, 9, 8}}};
constexpr FaultyVersions kHidesCutAnswers{{2, 6, 0}, {2, 7, 0}};

constexpr char kUpgradeHaproxy[] = "upgrade to HAProxy 3.0, which Debian 13 has";

std::string ifRelayIsNeeded(const std::string& lines) {
  std::vector<std::string> conditions;
  for (const FaultyVersions& one : kHidesDroppedRequests) conditions.push_back(one.condition());
  return fmt::format(".if {}\n{}.endif\n", fmt::join(conditions, " || "), lines);
}

}  // namespace

std::string ifHttp2IsSound(const std::string& lines, const std::string& otherwise) {
  return fmt::format(".if {}\n{}.else\n{}.endif\n", kHidesCutAnswers.condition(), otherwise, lines);
}

// A worker that is stopping has closed the relay's socket. The relay speaks HTTP/1.1, which would
// turn gRPC's errors into INTERNAL.
std::string relayRules(const protocol::IngressTable& table) {
  std::string text = "  acl direct method GET HEAD\n  acl direct stopping\n";
  if (!hostsWithH2c(table).empty())
    text += "  acl direct req.hdr(content-type) -m reg '^application/grpc($|[+;])'\n";
  return ifRelayIsNeeded(
      text + "  http-request allow if !direct { bool(1),set-var(txn.relayed) -m found }\n");
}

std::string useRelay() {
  return ifRelayIsNeeded("  use_backend relay if { var(txn.relayed) -m found }\n");
}

// The second pass writes the log line, because it knows the instance and why the request ended.
// Every version has the socket, so that a reload into a newer one loses no connection to it.
std::string relaySections(RelayParts parts) {
  const auto replace = [&](std::string_view field, std::string_view by) {
    parts.log_format.replace(parts.log_format.find(field), field.size(), by);
  };
  replace("%ci:%cp", "%[var(txn.client),field(1,|)]");
  replace("%ft", "%[var(txn.client),field(2,|)]");
  replace("%{+Q}r", R"("%HM %HU HTTP/%[var(txn.client),field(3,|)]")");
  return fmt::format(R"(
backend relay
  timeout server {0}
  timeout tunnel {0}
  http-request set-log-level silent
  http-request set-header X-Clusterctl-Client %ci:%cp|%ft|%[req.ver]
  server relay {1}

frontend relayed
  bind {2}
{3}  http-request set-var(txn.client) req.fhdr(x-clusterctl-client)
  http-request del-header X-Clusterctl-Client
{4})",
                     kLongestRouteTimeout.count(), parts.address, parts.bind, parts.log_format,
                     parts.rules);
}

std::map<std::string, std::string> flawsOfProxy(const std::string& version,
                                                const protocol::IngressTable& table,
                                                const protocol::IngressListener& listener) {
  HaproxyVersion running{};
  if (std::sscanf(version.c_str(), "%4d.%4d.%4d", &running[0], &running[1], &running[2]) < 2)
    return {};
  const std::string program = fmt::format("HAProxy {}", fmt::join(running, "."));
  const std::string h2c = fmt::format("{}", fmt::join(hostsWithH2c(table), ", "));
  const bool has_tls = !table.certificates.empty() || !listener.default_certificate.empty();
  std::map<std::string, std::string> flaws;
  if (kHidesCutAnswers.contains(running)) {
    const std::string flaw = fmt::format(
        "over HTTP/2, {} makes a cut answer look complete, and clients may repeat a cut upload",
        program);
    if (listener.http2 == protocol::kHttp2On && has_tls)
      flaws[flaw] =
          fmt::format("{}, or set `ingress.http2: false` in cluster.yaml", kUpgradeHaproxy);
    else if (!h2c.empty())
      flaws[fmt::format("{}; `protocol: h2c` keeps HTTP/2 on for {}", flaw, h2c)] =
          fmt::format("{}, or serve only gRPC there", kUpgradeHaproxy);
  }
  if (!h2c.empty() && std::ranges::any_of(kHidesDroppedRequests, [&](const FaultyVersions& one) {
        return one.contains(running);
      }))
    flaws[fmt::format("{} makes clients of {} repeat a gRPC call that an instance drops", program,
                      h2c)] = kUpgradeHaproxy;
  return flaws;
}

}  // namespace cctl::shim
