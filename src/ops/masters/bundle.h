// The inventory *bundle*: all that an installed master needs besides its own key. It holds the
// names of secret sources, but the only value among them is the password for etcd.
//
// This folder is the commands' side of the installed masters; src/serve is the master itself. They
// run as a built-in service (master_release.h), and have no checkout. So each changing command
// keeps them supplied, in this order (checkout_push.h):
// 1. Record the files of the checkout that have taken effect.
// 2. Merge those into the bundle (bundle_merge.h). Other services keep what they have.
// 3. Send the bundle, and name it in the register `masters` (bundle_push.h).
// 4. Authorize the masters' keys on new hosts (authorized_keys.h).
//
// An outdated checkout cannot weaken `sign_off` (sign_off_guard.h), and an older master never gets
// a key that it would reject.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/cancel.h"
#include "model/config/inventory.h"

namespace cctl::ops {

// How a master logs in to one host.
struct MasterRoute {
  std::string user{};
  std::string address{};  // an IP address
  uint16_t port = 22;
  std::string host_key{};   // "TYPE BASE64", as the operator verified it
  std::string published{};  // the address that clients use
  std::string stamp{};      // digest of what the route was derived from
  bool operator==(const MasterRoute&) const = default;
};
using MasterRoutes = std::map<HostName, MasterRoute>;

// Content by name: "format", "routes", "inventory/PATH", "etcd-password", "pinned", and
// "files/NAME" for each local file that cluster.yaml names.
using Bundle = std::map<std::string, std::string>;

inline constexpr char kBundledTlsCert[] = "tls-cert";
inline constexpr char kBundledTlsKey[] = "tls-key";

// Reads the local files and the password. kBadInput if one is unreadable, or if the bundle would be
// too large.
[[nodiscard]] Result<Bundle> makeBundle(const Inventory& inventory, const MasterRoutes& routes,
                                        const CancelToken* cancel = nullptr);
inline constexpr char kBundledPins[] = "pinned";  // see model/config/pinned_inputs.h
// With its pins. The local files and routes are not set up.
[[nodiscard]] Result<Inventory> inventoryOfBundle(const Bundle& bundle);
std::string bundleDigest(const Bundle& bundle);

// The entries that come from outside the inventory's directories.
Bundle localEntriesOf(Bundle bundle);

[[nodiscard]] Result<MasterRoutes> routesOf(const Bundle& bundle);

// kRefused if a master with these routes could not use the registry, and so could never be given a
// better bundle.
[[nodiscard]] Result<void> checkReachesRegistry(const Inventory& inventory,
                                                const MasterRoutes& routes);

// Writes the bundle's local files and a known_hosts file into `directory`. Returns an inventory
// that uses them, and that reaches the hosts by their routes with `key_file`. It writes nothing for
// a bundle that fails checkReachesRegistry().
[[nodiscard]] Result<Inventory> unpackBundle(const Bundle& bundle, const std::string& directory,
                                             const std::string& key_file);

}  // namespace cctl::ops
