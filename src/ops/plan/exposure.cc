#include "ops/plan/exposure.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>

#include "base/url.h"

namespace cctl::ops {
namespace {

// The socket table does not say whether a listener on "::" excludes IPv4. Most do not.
bool listensOn(const protocol::TcpListener& listener, const std::string& address) {
  return listener.address == address || listener.address == "::" ||
         (listener.address == "0.0.0.0" && address.find(':') == std::string::npos);
}

std::string publicAddressOf(int port, const HostSockets& host) {
  for (const protocol::TcpListener& listener : host.listeners)
    for (const std::string& address : host.addresses)
      if (listener.port == port && listensOn(listener, address) && isPublicAddress(address))
        return address;
  return "";
}

}  // namespace

bool isPublicAddress(const std::string& ip) {
  std::array<unsigned char, 16> bytes{};
  if (::inet_pton(AF_INET6, ip.c_str(), bytes.data()) == 1)
    return (bytes[0] & 0xe0U) == 0x20;  // 2000::/3
  if (::inet_pton(AF_INET, ip.c_str(), bytes.data()) != 1) return false;
  const auto is_in = [&](int first, int low, int high) {
    return bytes[0] == first && low <= bytes[1] && bytes[1] <= high;
  };
  return !(is_in(0, 0, 255) || is_in(10, 0, 255) || is_in(100, 64, 127) || is_in(127, 0, 255) ||
           is_in(169, 254, 254) || is_in(172, 16, 31) || is_in(192, 168, 168) ||
           is_in(198, 18, 19) || bytes[0] >= 224);
}

bool isInternal(const Inventory& inventory, const Manifest& manifest) {
  if (inventory.isIngress(manifest.service)) return false;
  return !manifest.routes.empty() ||
         std::ranges::any_of(inventory.services, [&](const auto& other) {
           return std::ranges::count(other.second.links, manifest.service, &ServiceLink::target) >
                  0;
         });
}

std::vector<std::string> describeExposedPorts(const Manifest& manifest,
                                              const std::map<std::string, int>& ports,
                                              const HostSockets& host) {
  std::vector<std::string> texts;
  for (const Port& port : manifest.ports) {
    if (port.is_public || port.udp || !ports.contains(port.name)) continue;
    const std::string address = publicAddressOf(ports.at(port.name), host);
    if (address.empty()) continue;
    const std::string accept =
        fmt::format("set `ports.{}.public: true` if a firewall covers it", port.name);
    std::string remedy =
        "listen only on {{host.address}}, with a private `advertise` address, or " + accept;
    if (manifest.hasPrivateNetwork())
      remedy = "give the host a private `advertise` address, or " + accept;
    if (port.socket) remedy = "remove `socket`, which binds all addresses, or " + accept;
    if (port.local) remedy = "listen only on 127.0.0.1, as `local` declares";
    texts.push_back(
        fmt::format("{} is used through links or routes, but listens on the public address {}; {}",
                    manifest.service,
                    Authority{address, static_cast<uint16_t>(ports.at(port.name))}.text(), remedy));
  }
  return texts;
}

}  // namespace cctl::ops
