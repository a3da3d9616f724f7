#include "shim/ingress/proxy_files.h"

#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/data/secret_store.h"
#include "shim/ingress/proxy_listener.h"
#include "shim/os/users.h"

namespace cctl::shim {
namespace {

// A secret is stored before the registry names it, so a table may not list a new one yet.
constexpr std::chrono::minutes kKeepUnlisted{10};

// Empty if it is missing or damaged.
std::string storedPem(const std::string& root, const std::string& digest) {
  auto stored = getSecrets(root, {protocol::kIngressSecrets, digest});
  const std::string pem = stored ? stored->values[protocol::kPemValue] : "";
  return sha256Hex(pem) == digest ? pem : "";
}

std::vector<std::string> ingressSecretFiles(const std::string& root) {
  std::vector<std::string> names =
      listDir(paths::serviceSecretsDir(root, protocol::kIngressSecrets))
          .value_or(std::vector<std::string>());
  std::erase_if(names, [](const std::string& name) { return !isSha256Hex(name); });
  return names;
}

Result<void> writeIfChanged(const std::string& path, const std::string& text) {
  return readFile(path) == text ? Result<void>() : replaceFile(path, text, 0600);
}

}  // namespace

std::vector<std::string> ingressSecretsOn(const std::string& root) {
  std::vector<std::string> digests = ingressSecretFiles(root);
  std::erase_if(digests,
                [&](const std::string& digest) { return storedPem(root, digest).empty(); });
  return digests;
}

Result<void> pruneIngressSecrets(const std::string& root, const protocol::IngressTable& table,
                                 WallTime now) {
  if (table == protocol::IngressTable()) return removeSecrets(root, protocol::kIngressSecrets);
  for (const std::string& digest : ingressSecretFiles(root)) {
    const std::string path =
        paths::join(paths::serviceSecretsDir(root, protocol::kIngressSecrets), digest);
    struct stat info{};
    if (std::ranges::count(table.secrets, digest) == 0 && ::stat(path.c_str(), &info) == 0 &&
        WallTime(std::chrono::seconds(info.st_mtime)) + kKeepUnlisted < now)
      CCTL_CHECK(removeTree(path));
  }
  return {};
}

ProxyCertificates loadProxyCertificates(const std::string& root,
                                        const protocol::IngressTable& table,
                                        const protocol::IngressListener& listener) {
  ProxyCertificates certificates;
  for (const auto& [host, digest] : table.certificates) {
    std::string pem = storedPem(root, digest);
    if (pem.empty())
      pem = readFile(paths::join(paths::ingressDir(root), proxyCertificateFile(host))).value_or("");
    if (!pem.empty()) certificates[host].pem = std::move(pem);
  }
  if (!listener.default_certificate.empty())
    certificates[protocol::kDefaultCertificateName].pem = listener.default_certificate;
  for (auto& [host, certificate] : certificates)
    certificate.needs_http2 = certificateNeedsHttp2(table, host);
  return certificates;
}

ProxyTexts loadProxyTexts(const std::string& root, const protocol::IngressTable& table) {
  ProxyTexts texts;
  for (const protocol::IngressRoute& route : table.routes)
    for (const std::string& digest : {route.options.users, route.options.page})
      if (isSha256Hex(digest) && !texts.contains(digest)) texts[digest] = storedPem(root, digest);
  return texts;
}

Result<void> writeProxyCertificates(const std::string& root,
                                    const ProxyCertificates& certificates) {
  const std::string dir = paths::ingressDir(root);
  CCTL_CHECK(makeDirs(paths::join(dir, paths::kIngressCertificates), 0700));
  CCTL_CHECK(makeDirs(paths::join(dir, paths::kIngressJail), 0711));
  std::string list;
  for (const auto& [host, certificate] : certificates) {
    CCTL_CHECK(writeIfChanged(paths::join(dir, proxyCertificateFile(host)), certificate.pem));
    // HAProxy takes the first as its default.
    list.insert(host == protocol::kDefaultCertificateName ? 0 : list.size(),
                certificateListLine(host, certificate));
  }
  CCTL_CHECK(writeIfChanged(paths::join(dir, paths::kIngressCertificateList), list));
  CCTL_TRY(const auto names, listDir(paths::join(dir, paths::kIngressCertificates)));
  for (const std::string& name : names)
    if (const std::string file = paths::join(paths::kIngressCertificates, name);
        !list.contains(file))
      CCTL_CHECK(removeTree(paths::join(dir, file)));
  return {};
}

// It is not synced: a shim that starts replaces a torn file before it starts HAProxy.
Result<bool> refreshProxyConfig(const std::string& root, const ProxyConfig& config) {
  const std::string path = paths::join(paths::ingressDir(root), paths::kIngressConfig);
  const std::string current = readFile(path).value_or("");
  if (const std::string stamp = stampOfProxyConfig(current);
      !stamp.empty() && stamp != config.stamp)
    return false;
  if (current != config.text) CCTL_CHECK(replaceFile(path, config.text, 0600, Sync::kNo));
  return true;
}

Result<ProxyAccount> proxyWorkerAccount() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return failErrno(errno, "getrlimit");
  if (::geteuid() != 0) return ProxyAccount{.most_files = files.rlim_max};
  for (const char* name : {"haproxy", "nobody"})
    if (const Result<User> user = findUser(name))
      return ProxyAccount{.uid = user->uid, .gid = user->gid, .most_files = files.rlim_max};
  return fail(Code::kNotFound, "/etc/passwd has neither the user haproxy nor nobody");
}

}  // namespace cctl::shim
