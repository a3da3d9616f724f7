#include "serve/install/installed_master.h"

#include <cerrno>
#include <cstdlib>

#include "base/digest.h"
#include "base/file.h"
#include "model/config/master_service.h"
#include "model/core/host_paths.h"
#include "model/core/node_set.h"
#include "ops/masters/bundle_loading.h"
#include "ops/masters/bundle_push.h"
#include "protocol/stored_secrets.h"
#include "serve/alerts/alert_targets.h"
#include "serve/install/notify_shim.h"
#include "transport/key_pair.h"

namespace cctl::serve {
namespace {

constexpr Millis kPollBundleFile{200};
constexpr Millis kFeedWatchdogEvery{2'000};
constexpr Millis kRetryRefusedAfter{60'000};  // sshd penalizes failed logins
constexpr int kPollsPerRegisterRead = 10;
constexpr size_t kLoginsAtOnce = 16;
constexpr char kLastValidBundle[] = "bundle";

class IgnoredEvents final : public ops::EventSink {
  void onEvent(const ops::OpEvent& /*event*/) override {}
};

std::string keyFileIn(const std::string& root) {
  return paths::join(paths::masterDir(root), "id_ed25519");
}

// A master that is locked out cannot write to the registry, so its own shim has to report that.
std::string lockedOutStatus(const ClusterSnapshot& cluster) {
  std::vector<std::string> hosts;
  for (const auto& [name, host] : cluster.hosts)
    if (host->refuses_login && host->state != HostState::kUp) hosts.push_back(name.str());
  return hosts.empty() ? "" : fmt::format("{}{:.200}", ops::kLockedOutStatus, foldNodeSet(hosts));
}

// PROTOCOL.md, "Secrets", describes the shim's files.
std::string storedBundlePath(const std::string& root, const std::string& digest) {
  return paths::join(paths::serviceSecretsDir(root, kMasterService),
                     digest.empty() ? "newest" : digest);
}

Result<ops::Bundle> readBundleFile(const std::string& path) {
  CCTL_TRY(const std::string text, readFile(path));
  auto stored = protocol::decodeReply<protocol::StoredSecrets>(text);
  if (!stored || ops::bundleDigest(stored->values) != stored->spec_digest)
    return fail(Code::kCorrupt, "{} is damaged; run 'clusterctl serve --install'", path);
  return std::move(stored->values);
}

}  // namespace

Result<InstalledMaster> InstalledMaster::at(const std::string& release_dir) {
  const size_t end = release_dir.rfind(paths::serviceDir("", kMasterService) + "/");
  if (end == std::string::npos || !release_dir.starts_with('/'))
    return fail(Code::kUsage, "--installed {}: not a release of {}; use 'serve --install'",
                release_dir, kMasterService);
  return InstalledMaster(release_dir.substr(0, end));
}

Result<std::vector<std::string>> InstalledMaster::publicKeys() const {
  CCTL_CHECK(makeDirs(paths::masterDir(root_), 0700));
  const std::string path = keyFileIn(root_);
  CCTL_TRY(const std::string first, ssh::ensureKeyPair(path, ssh::KeyKind::kEd25519));
  CCTL_TRY(const std::string second,
           ssh::ensureKeyPair(ssh::ecdsaKeyBeside(path), ssh::KeyKind::kEcdsa));
  return std::vector{first, second};
}

std::string InstalledMaster::bundledFile(std::string_view name) const {
  return paths::join(paths::masterDir(root_), name);
}

ssh::SshPolicy InstalledMaster::sshPolicy() {
  ssh::SshPolicy policy;
  policy.forced_relay = true;
  return policy;
}

Result<std::map<HostName, Result<void>>> InstalledMaster::tryBundle(
    const std::string& digest, const CancelToken* cancel) const {
  CCTL_TRY(const ops::Bundle bundle, readBundleFile(storedBundlePath(root_, digest)));
  const std::string directory = bundledFile("trial-" + randomHex(8));
  auto unpacked = ops::unpackBundle(bundle, directory, keyFileIn(root_));
  std::map<HostName, Result<void>> results;
  if (unpacked) {
    const auto inventory = std::make_shared<const Inventory>(*unpacked);
    const std::vector<HostName>& hosts = inventory->host_order;
    const std::unique_ptr<Dialer> dialer = makeSshDialer(sshPolicy());
    for (const HostName& host : hosts) results[host] = {};
    ops::systemRuntime().forEach(hosts.size(), kLoginsAtOnce, [&](size_t i) {
      results.at(hosts[i]) =
          dialer->dial(inventory, hosts[i], cancel).transform([](const auto&) {});
    });
  }
  CCTL_CHECK(removeTree(directory));
  CCTL_CHECK(unpacked);
  return results;
}

Result<std::map<std::string, Result<void>>> InstalledMaster::testAlerts(
    const Alert& alert, const CancelToken* cancel) const {
  CCTL_TRY(const ops::Bundle bundle, readBundleFile(storedBundlePath(root_, "")));
  const std::string directory = bundledFile("trial-" + randomHex(8));
  const auto inventory = ops::unpackBundle(bundle, directory, keyFileIn(root_));
  std::map<std::string, Result<void>> results;
  if (inventory)
    results = deliverToAll(*inventory, alert, readStoredAlertSecrets(*inventory, root_), cancel);
  CCTL_CHECK(removeTree(directory));
  CCTL_CHECK(inventory);
  return results;
}

Result<std::shared_ptr<const Inventory>> InstalledMaster::use(const ops::Bundle& bundle) {
  CCTL_TRY(Inventory inventory,
           ops::unpackBundle(bundle, paths::masterDir(root_), keyFileIn(root_)));
  current_ = ops::bundleDigest(bundle);
  // Without this copy the master works too, so a full disk is no error.
  (void)replaceFile(bundledFile(kLastValidBundle),
                    protocol::encodeReply(protocol::StoredSecrets{current_, bundle}), 0600);
  return std::make_shared<const Inventory>(std::move(inventory));
}

// A newer clusterctl may have pushed an inventory that this build rejects.
Result<std::shared_ptr<const Inventory>> InstalledMaster::load() {
  const auto from = [this](const std::string& path) {
    return readBundleFile(path).and_then([this](const ops::Bundle& bundle) { return use(bundle); });
  };
  newest_ = stampOf(storedBundlePath(root_, ""));
  auto newest = from(storedBundlePath(root_, ""));
  if (newest) return newest;
  auto last_valid = from(bundledFile(kLastValidBundle));
  return last_valid ? last_valid : newest;
}

Result<void> InstalledMaster::checkLogins(const ops::Bundle& bundle, const CancelToken& cancel) {
  const std::string digest = ops::bundleDigest(bundle);
  if (digest != refused_ || retry_refused_.passed()) {
    CCTL_TRY(const Inventory inventory, ops::inventoryOfBundle(bundle));
    CCTL_TRY(ops::MasterRoutes routes, ops::routesOf(bundle));
    if (readBundleFile(storedBundlePath(root_, current_)).and_then(ops::routesOf) == routes)
      return {};
    CCTL_TRY(const auto logins, tryBundle(digest, &cancel));
    for (const auto& [host, login] : logins)
      if (!login) routes.erase(host);
    if (ops::checkReachesRegistry(inventory, routes)) return {};
    refused_ = digest;
    retry_refused_ = Deadline::in(kRetryRefusedAfter);
  }
  return fail(Code::kRefused,
              "the logins of the inventory bundle {:.12} fail; run 'clusterctl serve --install'",
              digest);
}

Result<std::optional<ops::Bundle>> InstalledMaster::findNext(Master& master, const HostName& host,
                                                             const CancelToken& cancel) {
  const auto record = ops::readMasterRecord(master.registers());
  const std::string newest_path = storedBundlePath(root_, "");
  if (!record) {
    // The bundle in use may be the reason why the registry is out of reach.
    const std::string stamp = stampOf(newest_path);
    if (std::exchange(newest_, stamp) == stamp) return std::nullopt;
    return readBundleFile(newest_path);
  }
  if (record->bundle == current_) named_ = current_;
  if (record->keys.empty() || record->bundle == current_) return std::nullopt;
  if (auto stored = readBundleFile(storedBundlePath(root_, record->bundle))) {
    // A master that was locked out has taken its new bundle before the register names that.
    if (current_ != named_) CCTL_CHECK(checkLogins(*stored, cancel));
    return stored;
  }
  IgnoredEvents events;
  const std::unique_ptr<ops::HostPool> hosts = master.borrowHosts(events, &cancel);
  CCTL_TRY(ops::Bundle bundle, ops::fetchBundle(*hosts, *record));
  hosts->begin({host}, ops::Need::kShim);
  // If this fails, the master fetches the bundle again after a restart.
  if (const auto own = hosts->await(host))
    (void)ops::storeBundle(**own, bundle, {ops::currentIdentity().text(), "clusterctl serve", 0});
  return bundle;
}

Result<void> InstalledMaster::update(Master& master, const HostName& host,
                                     const CancelToken& cancel) {
  CCTL_TRY(const std::optional<ops::Bundle> next, findNext(master, host, cancel));
  if (!next || ops::bundleDigest(*next) == current_) return {};
  CCTL_TRY(const std::shared_ptr<const Inventory> inventory, use(*next));
  master.setInventory(inventory);
  master.log(fmt::format("loaded the inventory bundle {:.12}", current_));
  return {};
}

void InstalledMaster::follow(Master& master, const HostName& host, const CancelToken& cancel) {
  // Its own thread, because the loop below may wait long for a registry without a quorum.
  const auto watchdog = ops::systemRuntime().every(kFeedWatchdogEvery, [&master] {
    std::ignore = master.model().snapshot();  // blocks if the model is deadlocked
    std::ignore = notifyShim("WATCHDOG=1");
    return true;
  });
  std::string logged;
  std::string stamp = newest_;
  for (int64_t quiet = kPollsPerRegisterRead; ops::systemRuntime().sleep(kPollBundleFile, &cancel);
       ++quiet) {
    // A command stores a bundle shortly before it writes the register, and then waits for this
    // master.
    if (const std::string now = stampOf(storedBundlePath(root_, ""));
        std::exchange(stamp, now) != now)
      quiet = 0;
    if (quiet > kPollsPerRegisterRead && quiet % kPollsPerRegisterRead != 0) continue;
    const Result<void> updated = update(master, host, cancel);
    // Each time, because a new shim lacks it.
    (void)notifyShim("STATUS=" + ops::loadedBundleStatus(current_) +
                     lockedOutStatus(*master.model().snapshot()));
    const std::string problem = updated ? "" : updated.error().message;
    if (std::exchange(logged, problem) == problem) continue;
    master.model().updateMaster([&](MasterView& view) { view.inventory_problem = problem; });
    if (!problem.empty()) master.log("keeping the last valid inventory: " + problem);
  }
}

Result<void> InstalledMaster::notifyReady() const {
  return notifyShim("READY=1\nSTATUS=" + ops::loadedBundleStatus(current_));
}

}  // namespace cctl::serve
