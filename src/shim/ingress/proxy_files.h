// The files from which HAProxy starts, and the stored secrets behind them.
#pragma once

#include "shim/ingress/proxy_config.h"

namespace cctl::shim {

using ProxyCertificates = std::map<std::string, ProxyCertificate>;  // by host name

// The digests of the intact secrets of protocol::kIngressSecrets.
std::vector<std::string> ingressSecretsOn(const std::string& root);
// Removes those that the table does not list.
[[nodiscard]] Result<void> pruneIngressSecrets(const std::string& root,
                                               const protocol::IngressTable& table, WallTime now);

// A host name whose secret is missing keeps the certificate that it has.
ProxyCertificates loadProxyCertificates(const std::string& root,
                                        const protocol::IngressTable& table,
                                        const protocol::IngressListener& listener);
// A text that is missing is empty.
ProxyTexts loadProxyTexts(const std::string& root, const protocol::IngressTable& table);
// Also creates HAProxy's directories.
[[nodiscard]] Result<void> writeProxyCertificates(const std::string& root,
                                                  const ProxyCertificates& certificates);

// Returns false, and writes nothing, if the config has other routes than the current file and so
// has to be checked first.
[[nodiscard]] Result<bool> refreshProxyConfig(const std::string& root, const ProxyConfig& config);

[[nodiscard]] Result<ProxyAccount> proxyWorkerAccount();

}  // namespace cctl::shim
