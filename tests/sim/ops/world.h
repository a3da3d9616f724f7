// A simulated cluster: hosts, registers, the inventory and the time. Copying it is cheap.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "model/config/inventory.h"
#include "ops/artifacts/push.h"
#include "ops/state/records.h"
#include "sim/ops/fake_host.h"

namespace cctl::opsim {

struct Register {
  uint64_t revision = 0;
  JsonText value;
  Millis written{0};
};

// Versions that end in "-crash" crash, "-crash1" only as instance 1, and "-loopback" listen on
// loopback only. So does any generation with the variable CRASH=1 or LOOPBACK=1, respectively.
Behavior behaviorByName(const protocol::GenerationSpec& spec, const std::string& host);

class World {
 public:
  // Hosts are named host1, host2, ... and form the group "everywhere". The first three, or the
  // first of fewer, are the registry's members. `more` is appended to cluster.yaml.
  explicit World(int host_count = 3, const std::string& more = "");

  // Changes the inventory. Each throws std::runtime_error if the result is invalid.
  void putFile(const std::string& path, const std::string& text);
  void removeFile(const std::string& path);
  void editFile(const std::string& path, const std::string& old_text, const std::string& new_text);
  // A manifest with one `auto` port, a readiness probe and `observe: 0s`, and then `more`.
  void putService(const std::string& service, const std::string& place,
                  const std::string& more = "");
  // For a world whose inventory is on the disk. It replaces that of the functions above.
  void useInventory(std::shared_ptr<const Inventory> read) { inventory_ = std::move(read); }
  const std::shared_ptr<const Inventory>& inventory() const { return inventory_; }
  // Adds the release to the store that all worlds of this process share.
  static const ops::ReleaseSource& release(const std::string& service, const std::string& version);

  FakeHost& host(int number) { return hosts.at("host" + std::to_string(number)); }
  WallTime wall() const { return epoch + now; }
  bool hasQuorum() const { return hasQuorum(*inventory_); }
  bool hasQuorum(const Inventory& cluster) const;
  // Lets every host make the changes of state that are due, such as restarts after a crash.
  void supervise();
  // Ends all faults: boots hosts, heals the network, frees disks and restarts shims.
  void heal();

  // One access to the registers, whatever the quorum. write() is a compare-and-set.
  protocol::RegisterValue read(const std::string& key) const;
  bool write(const std::string& key, uint64_t expected, JsonText value);

  // These read the registers directly: they need no quorum and are not effects.
  std::set<std::string> keysBelow(const std::string& prefix) const;  // without the prefix
  ops::Desired desired(const std::string& service) const;
  std::vector<Endpoint> endpoints(const std::string& service) const;
  std::vector<Endpoint> undrained(const std::string& service) const;
  // The generation that answers at an endpoint; null if none does.
  const FakeGeneration* answering(const Endpoint& endpoint) const;
  // Per published endpoint, "HOST VERSION" of the process that answers, or "HOST dead".
  std::vector<std::string> serving(const std::string& service) const;
  // "HOST VERSION" of every process of the service, published or not.
  std::vector<std::string> running(const std::string& service) const;

  std::map<std::string, FakeHost> hosts;
  std::map<std::string, Register> registers;
  Programs programs = behaviorByName;
  WallTime epoch{Millis(1'700'000'000'000)};
  Millis now{0};
  uint64_t incarnation = 1;  // of the registry; a forced recovery raises it
  int commands = 0;          // started so far

 private:
  void reload();

  std::map<std::string, std::string> files_;
  std::shared_ptr<const Inventory> inventory_;
};

}  // namespace cctl::opsim
