// A master that `serve --install` deployed: its files on the host, and its inventory.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "ops/masters/bundle.h"
#include "serve/alerts/alert.h"
#include "serve/master/master.h"

namespace cctl::serve {

class InstalledMaster {
 public:
  // `release_dir` is where the binary was deployed. kUsage for another path.
  [[nodiscard]] static Result<InstalledMaster> at(const std::string& release_dir);

  // The Ed25519 key, and then the ECDSA key. Each is generated on first use.
  [[nodiscard]] Result<std::vector<std::string>> publicKeys() const;
  std::string bundledFile(std::string_view name) const;
  static ssh::SshPolicy sshPolicy();

  // Logs in to every host of a stored bundle, without disturbing a master that runs here.
  [[nodiscard]] Result<std::map<HostName, Result<void>>> tryBundle(const std::string& digest,
                                                                   const CancelToken* cancel) const;

  // Sends the alert to each target of the newest bundle, and returns the results by targetKey().
  [[nodiscard]] Result<std::map<std::string, Result<void>>> testAlerts(
      const Alert& alert, const CancelToken* cancel) const;

  // The inventory of the newest bundle on this host.
  [[nodiscard]] Result<std::shared_ptr<const Inventory>> load();
  // Tells the shim that this process is ready, and which bundle it uses.
  [[nodiscard]] Result<void> notifyReady() const;
  // Gives the master each bundle that the register points to, until `cancel` is set. `host` is the
  // name of this host.
  void follow(Master& master, const HostName& host, const CancelToken& cancel);

 private:
  explicit InstalledMaster(std::string root) : root_(std::move(root)) {}

  // nullopt if there is no reason to change the bundle.
  [[nodiscard]] Result<std::optional<ops::Bundle>> findNext(Master& master, const HostName& host,
                                                            const CancelToken& cancel);
  // Fails if the logins of a stored bundle no longer reach the registry.
  [[nodiscard]] Result<void> checkLogins(const ops::Bundle& bundle, const CancelToken& cancel);
  [[nodiscard]] Result<std::shared_ptr<const Inventory>> use(const ops::Bundle& bundle);
  [[nodiscard]] Result<void> update(Master& master, const HostName& host,
                                    const CancelToken& cancel);

  std::string root_;
  std::string current_;  // digest of the bundle in use
  std::string newest_;   // stamp of the newest bundle's file when it was last read
  std::string named_;    // digest of the last bundle that was in use while the register named it
  std::string refused_;  // digest of the bundle that last failed checkLogins()
  Deadline retry_refused_ = Deadline::never();
};

}  // namespace cctl::serve
