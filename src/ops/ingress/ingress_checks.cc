#include "ops/ingress/ingress_checks.h"

#include <charconv>

#include "model/core/route_users.h"
#include "ops/acme/keys.h"
#include "ops/ingress/ingress_hosts.h"
#include "ops/ingress/ingress_rules.h"
#include "release/requirements.h"
#include "transport/shell_quote.h"

namespace cctl::ops {
namespace {

constexpr std::pair kOldestProxy{2, 6};

Result<void> checkOwnCertificate(const IngressRecord& record, WallTime now, const HttpRoute& route,
                                 const SecretValues& secrets) {
  if (!secrets.contains(route.cert_secret) || !secrets.contains(route.key_secret)) return {};
  const auto usable =
      certifyKey(secrets.at(route.cert_secret), secrets.at(route.key_secret), route.host)
          .and_then([&](const CertifiedKey& pair) {
            return checkReplacement(record, route.host, {"", pair.not_before, pair.not_after}, now);
          });
  if (usable) return {};
  return fail(Code::kBadInput,
              "{}: nothing was changed: route.tls: {}; check the secrets {} and {}", route.service,
              usable.error().message, route.cert_secret, route.key_secret);
}

}  // namespace

Result<void> checkIngressValues(const Inventory& inventory, const Manifest& manifest,
                                const SecretValues& secrets, const IngressRecord& record,
                                WallTime now) {
  const auto check = [&](const char* key, const std::string& name,
                         const auto& parse) -> Result<void> {
    if (!secrets.contains(name)) return {};
    const auto parsed = parse(secrets.at(name));
    if (parsed) return {};
    return fail(Code::kBadInput, "{}: nothing was changed: {}: {}; check the secret {}",
                manifest.service, key, parsed.error().message, name);
  };
  for (const HttpRoute& route : manifest.routes) {
    CCTL_CHECK(checkOwnCertificate(record, now, route, secrets));
    CCTL_CHECK(check("route.basic_auth", route.auth_secret, parseRouteUsers));
  }
  if (!inventory.isIngress(manifest.service) || !inventory.ingress->acme) return {};
  return check("ingress.acme.external_account", inventory.ingress->acme->hmac_secret, parseHmacKey);
}

Result<void> checkChainsStay(Operation& operation, const Manifest& manifest,
                             const SecretValues& secrets) {
  for (const HttpRoute& route : manifest.routes) {
    if (!secrets.contains(route.cert_secret) || !secrets.contains(route.key_secret)) continue;
    const auto next =
        certifyKey(secrets.at(route.cert_secret), secrets.at(route.key_secret), route.host);
    if (!next || next->has_chain || next->is_self_signed) continue;
    CCTL_TRY(const IngressRecord record, readIngressRecord(operation.registers));
    if (!record.provided.contains(route.host)) continue;
    const std::string pem =
        fetchIngressSecret(operation, record, record.provided.at(route.host).secret).value_or("");
    if (const auto served = certifyKey(pem, pem, route.host); served && served->has_chain)
      return fail(Code::kBadInput,
                  "{}: nothing was changed: route.tls: the new certificate of {} has no chain, so "
                  "clients could not verify it; append its issuer's certificate to the secret {}, "
                  "as in fullchain.pem",
                  route.service, route.host, route.cert_secret);
  }
  return {};
}

Result<void> checkProxiesFit(Operation& operation, const Manifest& manifest,
                             const std::vector<HostConnection*>& targets) {
  const Inventory& inventory = operation.inventory();
  // A master's login has no shell.
  if (inventory.isIngress(manifest.service) && operation.secrets.runs_sources)
    for (HostConnection* host : targets)
      if (const std::string version = findOutdatedProxy(*host, operation.cancel); !version.empty())
        return fail(Code::kBadInput, "{}: nothing was changed: HAProxy {} on {} is too old; {}",
                    manifest.service, version, host->name, kInstallIngressProgram);
  return {};
}

std::string outdatedProxyVersion(std::string_view output) {
  constexpr std::string_view kMark = "Proxy version ";  // "HA-Proxy" before 2.4
  const size_t at = output.find(kMark);
  if (at == std::string_view::npos) return "";
  output.remove_prefix(at + kMark.size());
  const std::string_view version = output.substr(0, output.find_first_not_of("0123456789."));
  std::pair numbers{0, 0};
  const char* end = version.data() + version.size();
  const char* dot =
      std::from_chars(version.data(), version.data() + version.size(), numbers.first).ptr;
  if (dot != end) std::from_chars(dot + 1, end, numbers.second);
  return numbers < kOldestProxy ? std::string(version) : "";
}

std::string findOutdatedProxy(HostConnection& host, const CancelToken* cancel) {
  ssh::ExecRequest request;
  request.command = ssh::shScript(R"(for path do [ -x "$path" ] && exec "$path" -v; done)",
                                  release::inDefaultPath(kIngressProgram));
  const auto result = host.exec(request, Deadline::in(kRequestTimeout), cancel);
  return result ? outdatedProxyVersion(result->out) : "";
}

}  // namespace cctl::ops
