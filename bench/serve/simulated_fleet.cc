#include "simulated_fleet.h"

#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "model/config/spec.h"
#include "model/parse/load.h"
#include "ops/state/records.h"
#include "protocol/names_patch.h"
#include "protocol/staging.h"
#include "protocol/watch.h"

namespace cctl::bench {
namespace {

using protocol::FrameKind;
using Sink = std::function<void(std::string_view)>;

constexpr char kVersion[] = "1";
constexpr Millis kConnectTimeout{5'000};

opsim::Answer ask(opsim::FakeHost& fake, const std::string& request) {
  return fake.handle(Json::parse(request), SystemClock().wall(),
                     [](const auto&, const auto&) { return opsim::Behavior::kServes; });
}

template <typename Reply, typename Request>
Result<Reply> call(opsim::FakeHost& fake, const Request& request) {
  return protocol::decodeReply<Reply>(ask(fake, protocol::encodeRequest(request)).reply);
}

// A connection to a simulated shim. A host without power answers nothing.
class SimulatedStream final : public ssh::Stream {
 public:
  SimulatedStream(SimulatedFleet& fleet, SimulatedFleet::Machine& machine)
      : fleet_(fleet), machine_(machine), sink_(std::make_shared<Sink>()) {}

  Result<void> write(std::string_view bytes, Deadline /*deadline*/,
                     const CancelToken* /*cancel*/) override {
    const std::lock_guard lock(machine_.mutex);
    // Each write is one frame. A buffer per host would count as the master's memory.
    protocol::FrameDecoder decoder;
    decoder.feed(bytes);
    CCTL_TRY(const std::optional<protocol::Frame> frame, decoder.next());
    if (frame && frame->kind == FrameKind::kRequest && machine_.powered) answer(*frame);
    return {};
  }
  Result<size_t> read(char* /*buffer*/, size_t /*size*/, Deadline /*deadline*/,
                      const CancelToken* /*cancel*/) override {
    return 0;
  }
  void setOnData(Sink on_data) override { *sink_ = std::move(on_data); }
  void setOnClose(std::function<void(const Error&)> /*on_close*/) override {}
  void pause(bool /*paused*/) override {}
  void closeWrite() override {}
  void close() override {
    const std::lock_guard lock(machine_.mutex);
    *sink_ = [](std::string_view) {};
  }

 private:
  void send(FrameKind kind, uint32_t id, const std::string& payload) {
    (*sink_)(protocol::encodeFrame(kind, id, payload));
  }

  void answer(const protocol::Frame& frame) {
    const auto is = [&](std::string_view op) {
      return frame.payload.starts_with(fmt::format(R"({{"op":"{}")", op));
    };
    const bool is_push = is("names-push") || is("names-patch");
    if (is_push) fleet_.pushed_bytes += frame.payload.size();
    if (is_push || is("ping")) return send(FrameKind::kReply, frame.id, "{}");
    if (is("unstaged")) {
      machine_.is_surveyed = true;
      return send(FrameKind::kReply, frame.id, protocol::encodeReply(protocol::UnstagedReply{}));
    }
    if (is("witness")) return witness(frame);
    if (is("watch")) return report(watch_ = frame.id, "");
    const opsim::Answer answered = ask(machine_.fake, frame.payload);
    if (is("start") && watch_ != 0) {
      const auto start = protocol::decode<protocol::StartRequest>(Json::parse(frame.payload));
      report(watch_, start.value().instance.service);
    }
    for (const std::string& item : answered.items) send(FrameKind::kItem, frame.id, item);
    send(FrameKind::kReply, frame.id, answered.reply);
  }

  // Reports one service's instances, or all.
  void report(uint32_t id, const std::string& service) {
    protocol::WatchItem item;
    item.complete = service.empty();
    if (item.complete) item.sample = {.memory_total = machine_.fake.memory};
    for (const std::string& status :
         ask(machine_.fake, protocol::encodeRequest(protocol::StatusRequest{service})).items)
      item.instances.push_back(protocol::decodeReply<protocol::InstanceStatus>(status).value());
    // The hosts start with the endpoints that the registry starts with.
    if (item.complete)
      for (const auto& [name, manifest] : fleet_.inventory()->services) item.names[name.str()] = 1;
    send(FrameKind::kItem, id, protocol::encodeReply(item));
  }

  void witness(const protocol::Frame& frame) {
    const auto request =
        protocol::decode<protocol::WitnessRequest>(Json::parse(frame.payload)).value();
    const auto reply = [&](protocol::WitnessResult result) {
      return protocol::encodeFrame(FrameKind::kReply, frame.id,
                                   protocol::encodeReply(protocol::WitnessReply{result}));
    };
    if (fleet_.isPowered(request.address)) return (*sink_)(reply(protocol::WitnessResult::kBanner));
    fleet_.timers.post(
        randomHex(8), request.timeout,
        [machine = &machine_, sink = sink_, bytes = reply(protocol::WitnessResult::kSilent)] {
          const std::lock_guard lock(machine->mutex);
          if (machine->powered) (*sink)(bytes);
        });
  }

  SimulatedFleet& fleet_;
  SimulatedFleet::Machine& machine_;
  const std::shared_ptr<Sink> sink_;
  uint32_t watch_ = 0;
};

struct SimulatedConnection final : ops::HostConnection {
  std::optional<Error> linkFailure() const override { return shim->failure(); }
};

}  // namespace

Result<void> SimulatedFleet::populate(int hosts, int per_host, int per_service,
                                      Millis failover_after, int reserved_percent) {
  const uint64_t limit = opsim::FakeHost().memory * static_cast<uint64_t>(reserved_percent) / 100 /
                         static_cast<uint64_t>(per_host);
  const std::string limits = limit > 0 ? fmt::format("limits: {{memory: {}K}}\n", limit >> 10) : "";
  MemoryFiles files;
  std::string cluster = "cluster: simulated\nhosts:\n";
  for (int i = 0; i < hosts; ++i)
    cluster += fmt::format("  host{}: {{address: 127.1.{}.{}}}\n", i + 1, i / 250, i % 250 + 1);
  files.put("inventory/cluster.yaml", cluster);
  for (int i = 0; i < hosts * per_host / per_service; ++i)
    files.put(
        fmt::format("inventory/services/service{}.yaml", i),
        fmt::format("service: service{}\nplace: {{group: all, count: {}}}\nrun: [bin/server]\n"
                    "ports: {{main: auto}}\nhealth: {{ready: {{tcp: main}}}}\n"
                    "failover: {{after: {}}}\n{}",
                    i, per_service, formatDuration(failover_after), limits));
  CCTL_TRY(Inventory loaded, loadInventoryOrError(files, "inventory"));
  inventory_ = std::make_shared<const Inventory>(std::move(loaded));
  for (const auto& [name, host] : inventory_->hosts) {
    opsim::FakeHost& fake = machines_[name].fake;
    fake.name = name.str();
    fake.address = host.address;
    by_address_[host.address] = &machines_[name];
    // Deploys have staged every release on every host.
    fake.answerWith<protocol::OfferRequest>(
        [](opsim::FakeHost& asked,
           const protocol::OfferRequest& offer) -> Result<protocol::OfferReply> {
          asked.releases[{offer.service, offer.version}] = offer.digest;
          protocol::OfferReply reply;
          reply.has_release = reply.has_spec = true;
          return reply;
        });
  }
  int first_host = 0;
  for (const auto& [name, manifest] : inventory_->services)
    CCTL_CHECK(place(manifest, first_host++));
  return {};
}

// Spreads the instances evenly, so that a loss of neighboring hosts concerns every service.
Result<void> SimulatedFleet::place(const Manifest& manifest, int first_host) {
  const std::string& service = manifest.service.str();
  const std::vector<HostName>& hosts = inventory_->host_order;
  protocol::GenerationSpec spec;
  spec.service = service;
  spec.version = kVersion;
  spec.release_digest = sha256Hex(service);
  spec.spec_digest = specDigest(*inventory_, manifest, Version(kVersion));
  ops::Desired desired;
  desired.version = desired.last_good = kVersion;
  desired.spec_digest = spec.spec_digest;
  std::vector<Endpoint> endpoints;
  const int count = instanceCount(*inventory_, manifest);
  for (spec.index = 0; spec.index < count; ++spec.index) {
    const size_t at = static_cast<size_t>(spec.index) * hosts.size() / static_cast<size_t>(count);
    const HostName& host = hosts[(at + static_cast<size_t>(first_host)) % hosts.size()];
    opsim::FakeHost& fake = machine(host).fake;
    fake.releases[{service, kVersion}] = spec.release_digest;
    const protocol::InstanceRef ref{service, spec.index};
    const PortRange& pool = inventory_->ports;
    CCTL_TRY(const auto allocated,
             call<protocol::AllocateReply>(
                 fake, protocol::AllocateRequest{ref, {{"main"}}, pool.first, pool.last, {}, {}}));
    spec.generation = allocated.generation;
    spec.ports = allocated.ports;
    CCTL_CHECK(call<protocol::Empty>(fake, protocol::PrepareRequest{spec, {}}));
    CCTL_CHECK(call<protocol::StartReply>(fake, protocol::StartRequest{ref, spec.generation, {}}));
    desired.placement[spec.index] = host.str();
    endpoints.push_back({{manifest.service, spec.index},
                         host,
                         fake.address,
                         {spec.ports.begin(), spec.ports.end()},
                         Version(kVersion)});
  }
  CCTL_CHECK(
      ops::fixReleaseDigest(registers, manifest.service, Version(kVersion), spec.release_digest));
  CCTL_CHECK(
      ops::updateDesired(registers, manifest.service, [&](ops::Desired& all) { all = desired; }));
  CCTL_CHECK(
      ops::updateEndpoints(registers, manifest.service, [&](auto& all) { all = endpoints; }));
  return {};
}

Result<std::unique_ptr<ops::HostConnection>> SimulatedFleet::dial(
    const std::shared_ptr<const Inventory>& inventory, const HostName& host,
    const CancelToken* cancel) {
  Machine& target = machine(host);
  if (!target.powered) {
    CCTL_CHECK(ops::systemRuntime().sleep(kConnectTimeout, cancel));
    return fail(Code::kUnreachable, "{}: no answer", host);
  }
  auto connection = std::make_unique<SimulatedConnection>();
  connection->name = host;
  connection->root = inventory->root;
  connection->published_address = target.fake.address;
  connection->hello.protocol = protocol::kProtocolVersion;
  connection->shim = std::make_unique<ops::ShimClient>(
      std::make_unique<SimulatedStream>(*this, target), host.str());
  return connection;
}

}  // namespace cctl::bench
