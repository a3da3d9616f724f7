// A route leads requests for a host name and a path from the ingress to a service.
#pragma once

#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/result.h"

namespace cctl {

// The proxy. The loader generates its manifest from `ingress` in cluster.yaml.
inline constexpr char kIngressService[] = "clusterctl-ingress";
inline constexpr char kIngressProgram[] = "haproxy";
inline constexpr char kInstallIngressProgram[] = "install the package haproxy, 2.6 or newer";

struct HttpRoute {
  std::string host;
  std::string path = "/";  // matches whole segments; only the root ends with '/'
  std::string service{};
  std::string port{};
  // The names of the secrets with its certificate and key. Both are empty if it has none.
  std::string cert_secret{};
  std::string key_secret{};
  bool sticky = false;
  bool h2c = false;
  Millis timeout{0};          // 0: the default
  std::string redirect_to{};  // a host name; such a route reaches no instance
  std::string auth_secret{};  // the name of the secret with the users of `basic_auth`
  std::string page{};         // `unavailable_page`, a file in templates/
  std::string master{};  // for `serve.route`: the loopback ADDRESS:PORT of each proxy's own master

  std::string address() const { return host + path; }
  bool isHttpsOnly() const;  // also while it has no certificate
  bool operator==(const HttpRoute&) const = default;
};

inline constexpr Millis kLongestRouteTimeout = std::chrono::hours(24);
// With its headers, the page must fit into HAProxy's buffer of 16 KiB.
inline constexpr size_t kLargestUnavailablePage = 14'000;

// Each returns the canonical form, in which no character has a meaning in HAProxy's config.
[[nodiscard]] Result<std::string> parseDnsName(std::string_view text);
[[nodiscard]] Result<std::string> parseRouteHost(std::string_view text);  // also *.NAME
[[nodiscard]] Result<std::string> parseRoutePath(std::string_view text);
[[nodiscard]] Result<std::string> parseNetwork(std::string_view text);  // ADDRESS[/BITS]

inline bool isWildcardHost(std::string_view host) { return host.starts_with("*."); }
// "*.example.com" for "shop.example.com", and for itself.
std::string wildcardHostOf(std::string_view host);

// Whether the text is not empty, and has only ASCII letters, digits and characters of `others`.
bool isAlphanumericOr(std::string_view others, std::string_view text);

}  // namespace cctl
