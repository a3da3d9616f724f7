#include "model/parse/read_control_plane.h"

#include <algorithm>

#include "base/url.h"
#include "model/parse/read_secrets.h"
#include "model/parse/reader.h"

namespace cctl {
namespace {

Result<std::string> parseAllowedHost(std::string_view text) {
  if (auto address = readIpAddress(text)) return *address;
  const auto allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '.' || c == '_';
  };
  std::string name = toLowerAscii(text);
  if (!name.empty() && name.size() <= 253 && std::all_of(name.begin(), name.end(), allowed))
    return name;
  return fail(Code::kBadInput,
              "\"{}\" is not a host name; write it without a scheme, port or wildcard, such as "
              "ops.example.com",
              printable(text));
}

// The text is not repeated in the error, because it may hold a password.
Result<std::string> parseEtcdEndpoint(std::string_view text) {
  if (text.ends_with('/')) text.remove_suffix(1);
  if (parseUrl(text) && text.find_first_of("/?#", text.find("//") + 2) == std::string_view::npos)
    return std::string(text);
  return fail(Code::kBadInput,
              "expected a URL without a path or a user name, such as https://10.0.0.1:2379");
}

// The final '/' keeps one cluster's keys apart from those of a cluster with a longer name.
Result<std::string> parseEtcdPrefix(std::string_view text) {
  if (text.empty() || text.size() > 255 ||
      !std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c < 0x7f; }))
    return fail(Code::kBadInput,
                "\"{}\" is not a key prefix; use up to 255 ASCII characters without spaces, such "
                "as /clusterctl/demo/",
                printable(text));
  return std::string(text) + (text.ends_with('/') ? "" : "/");
}

std::string readTlsFile(MapReader& tls, std::string_view key, bool required) {
  const Node* node =
      required ? tls.require(key, fmt::format("`{0}: {0}.pem`", key)) : tls.find(key);
  if (node == nullptr) return {};
  return readLocalPath(*node, tls.nameOf(key), tls.problems()).value_or("");
}

void readEtcdTls(const Node& node, EtcdSettings& etcd, Problems& problems) {
  MapReader tls(node, "cluster:registry.tls", problems);
  const bool client = node.find("cert") != nullptr || node.find("key") != nullptr;
  etcd.ca_file = readTlsFile(tls, "ca", false);
  etcd.cert_file = readTlsFile(tls, "cert", client);
  etcd.key_file = readTlsFile(tls, "key", client);
  tls.finish();
}

void readEtcdEndpoints(const Node& node, bool tls, EtcdSettings& etcd, Problems& problems) {
  for (const Node* item : readOneOrMore(node, "registry.endpoints", problems)) {
    auto url = readParsed(*item, "registry.endpoints", parseEtcdEndpoint, problems);
    if (!url) continue;
    if (tls && !parseUrl(*url)->tls)
      problems.add(
          item->where(),
          fmt::format("registry.endpoints: {} does not use TLS, but registry.tls is set", *url),
          "use https://, or remove tls");
    if (std::find(etcd.endpoints.begin(), etcd.endpoints.end(), *url) != etcd.endpoints.end())
      problems.add(item->where(), fmt::format("registry.endpoints: {} is named twice", *url),
                   "remove one");
    etcd.endpoints.push_back(std::move(*url));
  }
}

void readEtcdLogin(const Node* user, const Node* password, EtcdSettings& etcd, Problems& problems) {
  if (user != nullptr) {
    const auto name = readText(*user, "registry.user", problems);
    if (name && name->empty())
      problems.add(user->where(), "registry.user: the name is empty", "name a user of etcd");
    etcd.user = name.value_or("");
  }
  if (password != nullptr)
    etcd.password = readSecretSource(*password, "registry.password", problems);
  if ((user == nullptr) != (password == nullptr))
    problems.add((user != nullptr ? user : password)->where(),
                 "registry.user and registry.password must be set together",
                 "write both, such as `user: clusterctl` and `password: {env: ETCD_PASSWORD}`");
}

}  // namespace

void readServeSettings(MapReader& serve, ServeSettings& settings) {
  Problems& problems = serve.problems();
  if (const Node* node = serve.find("down_after"))
    settings.down_after = readDuration(*node, "serve.down_after", std::chrono::seconds(1),
                                       std::chrono::hours(1), problems)
                              .value_or(settings.down_after);
  if (const Node* node = serve.find("listen"))
    settings.listen =
        readParsed(*node, "serve.listen", parseServeListen, problems).value_or(settings.listen);
  if (const Node* node = serve.find("tls")) {
    MapReader tls(*node, "cluster:serve.tls", problems);
    settings.tls = ServeTls{readTlsFile(tls, "cert", true), readTlsFile(tls, "key", true)};
    tls.finish();
  }
  if (const Node* node = serve.find("behind_proxy"))
    settings.behind_proxy = readTruth(*node, "serve.behind_proxy", problems).value_or(false);
  if (const Node* node = serve.find("allowed_hosts"))
    for (const Node* item : readOneOrMore(*node, "serve.allowed_hosts", problems))
      if (auto name = readParsed(*item, "serve.allowed_hosts", parseAllowedHost, problems))
        settings.allowed_hosts.push_back(std::move(*name));
}

void readRegistryEngine(MapReader& registry, Inventory& inventory) {
  Problems& problems = registry.problems();
  if (const Node* engine = registry.find("engine"))
    inventory.registry_engine =
        readChoice<RegistryEngine>(
            *engine, "registry.engine",
            {{"builtin", RegistryEngine::kBuiltin}, {"etcd", RegistryEngine::kEtcd}}, problems)
            .value_or(RegistryEngine::kBuiltin);
  const Node* prefix = registry.find("prefix");
  const Node* tls = registry.find("tls");
  const Node* user = registry.find("user");
  const Node* password = registry.find("password");
  const bool required = inventory.registry_engine == RegistryEngine::kEtcd || prefix != nullptr ||
                        tls != nullptr || user != nullptr || password != nullptr;
  const Node* endpoints =
      required ? registry.require("endpoints", "`endpoints: [https://10.0.0.1:2379]`")
               : registry.find("endpoints");
  if (endpoints == nullptr && !required) return;

  EtcdSettings& etcd = inventory.etcd.emplace();
  if (endpoints != nullptr) readEtcdEndpoints(*endpoints, tls != nullptr, etcd, problems);
  etcd.prefix = fmt::format("/clusterctl/{}/", inventory.cluster);
  if (prefix != nullptr)
    etcd.prefix =
        readParsed(*prefix, "registry.prefix", parseEtcdPrefix, problems).value_or(etcd.prefix);
  if (tls != nullptr) readEtcdTls(*tls, etcd, problems);
  readEtcdLogin(user, password, etcd, problems);
}

}  // namespace cctl
