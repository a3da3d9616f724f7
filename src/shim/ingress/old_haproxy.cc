#include "shim/ingress/old_haproxy.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <cstdio>

#include "model/core/route.h"
#include "shim/ingress/proxy_backends.h"
#include "shim/ingress/proxy_listener.h"
#include "shim/ingress/proxy_routing.h"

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

constexpr char kUploadAcl[] =
    "  acl upload req.hdr_val(content-length) gt 65536\n"
    "  acl upload req.hdr(transfer-encoding) -m found\n";

// A worker that is stopping has closed the relay's socket. The relay speaks HTTP/1.1, which would
// turn gRPC's errors into INTERNAL.
std::string directAcl(const protocol::IngressTable& table) {
  std::string text = "  acl direct method GET HEAD\n  acl direct stopping\n";
  if (!hostsWithH2c(table).empty())
    text += "  acl direct req.hdr(content-type) -m reg '^application/grpc($|[+;])'\n";
  return text;
}

// HAProxy accepts one connection for every two open files, and an upload takes three. If visitors
// held them all, each write would wait for the relay for ever. Its accept queue is bounded too.
std::string overloadAcl(uint64_t most_files) {
  constexpr uint64_t kMostFilesUsed = 1U << 20U;
  return fmt::format("  acl direct fe_conn gt {}\n  acl direct be_conn(relay) gt 2000\n",
                     std::min(most_files, kMostFilesUsed) / 8);
}

std::string relayIf(std::string_view condition) {
  return fmt::format(
      "  http-request allow if !direct {} {{ bool(1),set-var(txn.relayed) -m found }}\n",
      condition);
}

// The relay can lose an answer that comes while it still sends the body. So an upload stays in the
// first pass if the proxy will answer it itself: it has no server, or lacks a password.
std::string uploadRules(const protocol::IngressTable& table) {
  constexpr char kHasServer[] = "{ var(txn.route),field(1,/),nbsrv gt 0 }";
  std::string text = "  acl protected always_false\n";
  for (const protocol::IngressRoute& route : table.routes)
    if (route.options.basic_auth)
      text += fmt::format("  acl protected var(txn.route) -m beg {}/\n", proxyBackendName(route));
  text += relayIf(fmt::format("{} !protected", kHasServer));
  if (std::ranges::any_of(table.routes, [](const auto& one) { return one.options.basic_auth; }))
    text += relayIf(fmt::format("{} {{ req.hdr(authorization) -m found }}", kHasServer));
  return text;
}

}  // namespace

std::string ifHttp2IsSound(const std::string& lines, const std::string& otherwise) {
  return fmt::format(".if {}\n{}.else\n{}.endif\n", kHidesCutAnswers.condition(), otherwise, lines);
}

std::string routingRulesWithRelay(const protocol::IngressTable& table, uint64_t most_files) {
  return ifRelayIsNeeded(directAcl(table) + overloadAcl(most_files) + kUploadAcl +
                         relayIf("!upload")) +
         routingRules(table.routes, ifRelayIsNeeded(uploadRules(table))) +
         ifRelayIsNeeded("  use_backend relay if { var(txn.relayed) -m found }\n");
}

// The last pass writes the log line, because it knows the instance and why the request ended. If an
// instance resets an upload, that pass closes without an answer; one more in between sends the 502.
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
{5}  use-server upload if upload
  server relay {1}
  server upload {6} weight 0

listen relay-upload
  bind {7}
  timeout server {0}
  timeout tunnel {0}
  server relay {1}

frontend relayed
  bind {2}
{3}  http-request set-var(txn.client) req.fhdr(x-clusterctl-client)
  http-request del-header X-Clusterctl-Client
{4})",
                     kLongestRouteTimeout.count(), parts.socket.address, parts.socket.bind,
                     parts.log_format, parts.rules, kUploadAcl, parts.upload_socket.address,
                     parts.upload_socket.bind);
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
