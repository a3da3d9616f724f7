#include "shim/ingress/proxy_commands.h"

#include <algorithm>
#include <charconv>

#include "base/split.h"
#include "model/core/host_paths.h"
#include "model/core/route.h"

namespace cctl::shim {

namespace {

template <typename Number>
Number counterIn(std::string_view digits) {
  Number parsed = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), parsed);
  return parsed;
}

// A row of `show table` has the words NAME=VALUE.
void addTableRow(std::string_view table, const std::vector<std::string_view>& words,
                 ObservedProxy& proxy) {
  const auto value = [&](std::string_view prefix) {
    for (const std::string_view word : words)
      if (word.starts_with(prefix)) return word.substr(prefix.size());
    return std::string_view();
  };
  const auto number = [&](std::string_view prefix) { return counterIn<uint32_t>(value(prefix)); };
  const std::string key(value("key="));
  if (table == "unavailable,")
    proxy.server_counters.unavailable[key] = number("gpc0=");
  else if (table == "streams,")
    proxy.streams[key] = number("conn_cur=");
  else
    proxy.counters[key] = {.requests = number("http_req_cnt="),
                           .errors = number("gpc1="),
                           .answers = number("gpc0="),
                           .milliseconds = number("gpt0=")};
}

// A row of `show stat`, whose columns keep their places in all versions. `eresp` counts the
// requests for which the proxy sent a 502 or 504. No column has those that the visitor gave up
// before the answer, or those that the instance dropped if the visitor's connection is HTTP/2 or
// was used before. So they are what the others leave over.
void addStatRow(const std::vector<std::string_view>& columns, ObservedProxy& proxy) {
  constexpr size_t kScur = 4, kStot = 7, kEcon = 13, kEresp = 14, kWredis = 16, kHrsp1xx = 39,
                   kHrsp4xx = 42, kHrsp5xx = 43, kHrspOther = 44;
  if (columns.size() <= kHrspOther || !columns[1].contains(':')) return;
  const auto sum = [&](size_t first, size_t last) {
    uint64_t count = 0;
    for (size_t i = first; i <= last; ++i) count += counterIn<uint64_t>(columns[i]);
    return count;
  };
  const auto one = [&](size_t column) { return sum(column, column); };
  const std::string name = fmt::format("{}/{}", columns[0], columns[1]);
  const uint64_t total = one(kStot);
  const uint64_t explained = one(kScur) + sum(kEcon, kWredis) + sum(kHrsp1xx, kHrspOther);
  ServerCounters& counters = proxy.server_counters;
  counters.answers[name] = {.total = total,
                            .errors = one(kEresp) + one(kHrsp5xx),
                            .succeeded = sum(kHrsp1xx, kHrspOther) - one(kHrsp5xx),
                            .rejected = one(kHrsp4xx)};
  counters.abandoned[name] = total - std::min(total, explained);
  const uint64_t unconnected = sum(kEcon, kWredis) - one(kEresp);
  proxy.activity[name] = {.requests = total - std::min(total, unconnected),
                          .answers = sum(kHrsp1xx, kHrspOther),
                          .succeeded = counters.answers[name].succeeded,
                          .sessions = one(kScur)};
}

using ServerStates = std::map<std::string, HaproxyState>;  // by BACKEND/SERVER

// Removes the servers that stay from `unused`.
void enableServers(const std::string& backend, const ServerPool& pool, ServerStates& unused,
                   std::vector<std::string>& commands) {
  // A server that is added at run time has no cookie until this command.
  const std::string set_cookie =
      isStickyBackend(backend) ? fmt::format("enable dynamic-cookie backend {}; ", backend) : "";
  for (const std::string& target : pool.targets) {
    const std::string server = backend + "/" + proxyServerName(target);
    const auto existing = unused.extract(server);
    if (!existing)
      commands.push_back(
          fmt::format("add server {} {} {}", server, target, proxyServerOptions(backend)));
    const bool is_aside = pool.set_aside.contains(proxyServerName(target));
    if (!existing || existing.mapped() != (is_aside ? HaproxyState::kDrain : HaproxyState::kReady))
      commands.push_back(fmt::format("{0}enable health {1}; set server {1} state {2}", set_cookie,
                                     server, is_aside ? "drain" : "ready"));
  }
  for (const char* name : {kWaitingServer, kSuccessorServer})
    if (const auto backup = unused.extract(backend + "/" + name);
        backup && pool.is_stopped != (backup.mapped() == HaproxyState::kMaint))
      commands.push_back(
          fmt::format("set server {} state {}", backup.key(), pool.is_stopped ? "maint" : "ready"));
}

}  // namespace

std::string proxyQuery() {
  return fmt::format(
      "show info; show backend; show ssl crt-list {}; show table traffic; show table unavailable; "
      "show table streams; show stat -1 4 -1; show servers state",
      paths::kIngressCertificateList);
}

Result<ObservedProxy> parseProxyAnswer(std::string_view answer) {
  ObservedProxy proxy;
  const size_t servers = answer.find("# be_id ");
  std::string_view table;
  for (const std::string_view line : splitAt(answer.substr(0, servers), "\n")) {
    const std::vector<std::string_view> words = splitAt(line, " ");
    if (words[0] == "Pid:")
      proxy.worker = words.back();
    else if (words[0] == "description:")
      proxy.stamp = words.back();
    else if (words[0] == "Version:")
      proxy.version = words.back();
    else if (words[0] == "node:")
      proxy.node = words.back();
    else if (words.size() > 2 && words[1] == "table:")
      table = words[2];
    else if (words[0].contains(','))
      addStatRow(splitAt(line, ","), proxy);
    else if (words[0].ends_with(".pem"))
      proxy.certificate_files.emplace(words[0]);
    else if (words.size() > 1 && words[1].starts_with("key="))
      addTableRow(table, words, proxy);
    else if (isAlphanumericOr(":_-", line))
      proxy.backends.emplace(line);
  }
  if (proxy.worker.empty() || servers == std::string_view::npos || !answer.ends_with("\n\n"))
    return fail(Code::kFailed, "HAProxy gave an incomplete answer");
  CCTL_TRY(proxy.servers, parseServers(answer.substr(servers), ""));
  return proxy;
}

ServerCommands serverCommands(const ProxyServers& desired, const ObservedProxy& observed) {
  ServerStates unused;
  for (const HaproxyServer& server : observed.servers)
    if (desired.contains(poolOfBackend(server.backend)))
      unused[server.backend + "/" + server.name] = server.state;
  ServerCommands commands;
  for (const std::string& backend : observed.backends)
    if (const auto pool = desired.find(poolOfBackend(backend)); pool != desired.end())
      enableServers(backend, pool->second, unused, commands.required);
  for (const auto& [server, state] : unused) {
    if (desired.at(poolOfBackend(server.substr(0, server.find('/')))).ends_others)
      commands.cleanup.push_back("shutdown sessions server " + server);
    if (state == HaproxyState::kMaint)
      commands.cleanup.push_back("del server " + server);
    else
      commands.required.push_back(fmt::format("set server {} state maint", server));
  }
  return commands;
}

bool hasDownServer(const ObservedProxy& observed) {
  return std::ranges::any_of(observed.servers, [](const HaproxyServer& one) {
    return one.is_down && one.name != kWaitingServer && one.name != kSuccessorServer;
  });
}

std::vector<std::string> sessionCommands(const ObservedProxy& observed,
                                         const std::set<std::string>& silent) {
  std::vector<std::string> commands;
  for (const HaproxyServer& server : observed.servers)
    if (server.is_down && silent.contains(hostPort(server.address, server.port)))
      commands.push_back(
          fmt::format("shutdown sessions server {}/{}", server.backend, server.name));
  return commands;
}

std::vector<ProxyCommand> certificateCommands(const std::string& host,
                                              const ProxyCertificate& certificate,
                                              const ObservedProxy& observed) {
  const std::string file = proxyCertificateFile(host);
  const bool is_new = !observed.certificate_files.contains(file);
  // An empty line would end the payload, and the rest would be commands.
  std::string payload;
  for (const std::string_view line : splitAt(certificate.pem, "\r\n"))
    if (!line.empty()) payload += fmt::format("{}\n", line);
  std::vector<ProxyCommand> commands;
  if (is_new) commands.push_back({"new ssl cert " + file});
  commands.push_back({fmt::format("set ssl cert {} <<\n{}", file, payload), "Transaction "});
  // HAProxy has one transaction at a time, so a failed one must not stay open.
  commands.push_back({fmt::format("commit ssl cert {0}; abort ssl cert {0}", file), "Success!"});
  if (is_new)
    commands.push_back({fmt::format("add ssl crt-list {} <<\n{}", paths::kIngressCertificateList,
                                    certificateListLine(host, certificate)),
                        "Success!"});
  return commands;
}

}  // namespace cctl::shim
