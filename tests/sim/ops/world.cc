#include "sim/ops/world.h"

#include <stdexcept>

#include "base/file.h"
#include "base/temp_dir.h"
#include "model/parse/load.h"
#include "ops/artifacts/release_source.h"
#include "registry/membership.h"
#include "release/release_store.h"
#include "sim/ops/fake_release.h"

namespace cctl::opsim {
namespace {

template <typename T>
T must(Result<T> result) {
  if (!result) throw std::runtime_error(result.error().message);
  if constexpr (!std::is_void_v<T>) return std::move(*result);
}

const std::string& scratchDirectory() {
  static const TempDir directory = must(TempDir::create("clusterctl-sim"));
  return directory.path();
}

// Lets the product's own decoders read a world's registers.
class RegisterView final : public registry::Registers {
 public:
  explicit RegisterView(const World& world) : world_(world) {}

  Result<protocol::RegisterValue> read(const std::string& key) override { return world_.read(key); }
  Result<protocol::RegisterWriteReply> write(const std::string&, uint64_t, JsonText) override {
    return fail(Code::kRefused, "this view is read-only");
  }
  Result<std::vector<std::string>> list(const std::string&) override {
    return fail(Code::kRefused, "use World::keysBelow");
  }

 private:
  const World& world_;
};

}  // namespace

Behavior behaviorByName(const protocol::GenerationSpec& spec, const std::string&) {
  const auto has = [&](const char* name) {
    return spec.env.contains(name) && spec.env.at(name) == "1";
  };
  if (spec.version.ends_with("-crash") || has("CRASH")) return Behavior::kCrashes;
  if (spec.version.ends_with(fmt::format("-crash{}", spec.index))) return Behavior::kCrashes;
  if (spec.version.ends_with("-loopback") || has("LOOPBACK")) return Behavior::kLoopbackOnly;
  return Behavior::kServes;
}

World::World(int host_count, const std::string& more) {
  std::string text =
      fmt::format("cluster: sim\nreleases: {}/releases\nhosts:\n", scratchDirectory());
  for (int i = 1; i <= host_count; ++i) {
    FakeHost& one = hosts[fmt::format("host{}", i)];
    one.name = fmt::format("host{}", i);
    one.address = fmt::format("192.0.2.{}", i);
    text += fmt::format("  {}: {{}}\n", one.name);
  }
  text += fmt::format("groups: {{everywhere: \"host[1-{}]\"}}\n", host_count);
  putFile("cluster.yaml", text + more);
}

void World::putFile(const std::string& path, const std::string& text) {
  files_["inventory/" + path] = text;
  reload();
}

void World::removeFile(const std::string& path) {
  files_.erase("inventory/" + path);
  reload();
}

void World::editFile(const std::string& path, const std::string& old_text,
                     const std::string& new_text) {
  std::string text = files_.at("inventory/" + path);
  const size_t at = text.find(old_text);
  if (at == std::string::npos) throw std::runtime_error(path + " does not contain " + old_text);
  putFile(path, text.replace(at, old_text.size(), new_text));
}

void World::putService(const std::string& service, const std::string& place,
                       const std::string& more) {
  putFile("services/" + service + ".yaml",
          fmt::format("service: {}\nplace: {}\nrun: [bin/server]\nports: {{main: auto}}\n"
                      "health: {{ready: {{tcp: main}}}}\n"
                      "upgrade: {{observe: 0s, batch: 1, order: start-first, drain: 1s}}\n{}",
                      service, place, more));
}

void World::reload() {
  inventory_ =
      std::make_shared<Inventory>(must(loadInventoryOrError(MemoryFiles(files_), "inventory")));
}

const ops::ReleaseSource& World::release(const std::string& service, const std::string& version) {
  static std::map<std::string, ops::ReleaseSource> added;
  const std::string source = fmt::format("{}/{}-{}", scratchDirectory(), service, version);
  if (const auto found = added.find(source); found != added.end()) return found->second;
  for (const auto& [path, content] : releaseFilesOf(version)) {
    const std::string file = fmt::format("{}/{}", source, path);
    must(makeDirs(file.substr(0, file.rfind('/'))));
    must(replaceFile(file, content, 0755, Sync::kNo));
  }
  Inventory inventory;
  inventory.releases = scratchDirectory() + "/releases";
  must(release::ReleaseStore(inventory.releases)
           .add(ServiceName(service), Version(version), source, {WallTime(), nullptr}));
  return added[source] =
             must(ops::loadRelease(inventory, ServiceName(service), Version(version), WallTime()));
}

bool World::hasQuorum(const Inventory& cluster) const {
  size_t answering = 0;
  for (const HostName& member : cluster.registry_hosts)
    if (const FakeHost& one = hosts.at(member.str()); one.reachable() && one.shim_runs) ++answering;
  return answering > cluster.registry_hosts.size() / 2;
}

void World::supervise() {
  for (auto& [name, one] : hosts) one.supervise(wall(), programs);
}

void World::heal() {
  for (auto& [name, one] : hosts) {
    if (!one.powered) one.boot(wall(), programs);
    one.cut = one.disk_full = one.bad_disk = one.proxy_stuck = false;
    one.shim_runs = one.shim_can_start = true;
    one.latency = Millis(0);
  }
}

protocol::RegisterValue World::read(const std::string& key) const {
  const auto found = registers.find(key);
  if (found == registers.end()) return {};
  return {found->second.revision, found->second.value, now - found->second.written};
}

bool World::write(const std::string& key, uint64_t expected, JsonText value) {
  Register& stored = registers[key];
  if (stored.revision != expected) return false;
  const uint64_t next = expected + 1;
  stored = {incarnation > 1 ? registry::raisedTo(incarnation, next) : next, std::move(value), now};
  return true;
}

std::set<std::string> World::keysBelow(const std::string& prefix) const {
  std::set<std::string> keys;
  for (auto it = registers.lower_bound(prefix);
       it != registers.end() && it->first.starts_with(prefix); ++it)
    if (!it->second.value.isNull()) keys.insert(it->first.substr(prefix.size()));
  return keys;
}

ops::Desired World::desired(const std::string& service) const {
  RegisterView view(*this);
  return must(ops::readDesired(view, ServiceName(service)));
}

std::vector<Endpoint> World::endpoints(const std::string& service) const {
  RegisterView view(*this);
  return must(ops::readEndpoints(view, ServiceName(service))).endpoints;
}

const FakeGeneration* World::answering(const Endpoint& endpoint) const {
  return hosts.at(endpoint.host.str())
      .listening({endpoint.instance.service.str(), endpoint.instance.index},
                 {endpoint.ports.begin(), endpoint.ports.end()});
}

std::vector<std::string> World::serving(const std::string& service) const {
  std::vector<std::string> all;
  for (const Endpoint& endpoint : endpoints(service)) {
    const FakeGeneration* generation = answering(endpoint);
    all.push_back(
        fmt::format("{} {}", endpoint.host, generation ? generation->spec->version : "dead"));
  }
  return all;
}

std::vector<Endpoint> World::undrained(const std::string& service) const {
  std::vector<Endpoint> all = endpoints(service);
  std::erase_if(all, [](const Endpoint& one) { return one.state == EndpointState::kDraining; });
  return all;
}

std::vector<std::string> World::running(const std::string& service) const {
  std::vector<std::string> all;
  for (const auto& [name, one] : hosts)
    for (const auto& [ref, instance] : one.instances)
      for (const auto& [number, generation] : instance.generations)
        if (ref.service == service && generation.up)
          all.push_back(name + " " + generation.spec->version);
  return all;
}

}  // namespace cctl::opsim
