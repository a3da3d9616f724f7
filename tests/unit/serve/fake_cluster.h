// A master's model and registers without hosts, and a command runner that only records its calls.
#pragma once

#include <atomic>
#include <nlohmann/json.hpp>

#include "serve/api/broadcast.h"
#include "serve/api/command_runner.h"
#include "serve/core/cluster_access.h"
#include "unit/ops/memory_registers.h"

namespace cctl::test {

class FakeCluster final : public serve::ClusterAccess, private registry::Registers {
 public:
  // The hosts host1 to hostN, all of them up.
  explicit FakeCluster(int host_count) {
    Inventory inventory;
    inventory.cluster = "demo";
    for (int i = 1; i <= host_count; ++i) {
      const HostName name(fmt::format("host{}", i));
      inventory.hosts[name].name = name;
      inventory.hosts[name].labels["rack"] = i % 2 == 0 ? "even" : "odd";
      inventory.host_order.push_back(name);
    }
    model_.setInventory(std::make_shared<const Inventory>(inventory));
    for (const HostName& name : inventory.host_order)
      setHostState(name.str(), serve::HostState::kUp);
    model_.updateMaster([](serve::MasterView& master) {
      master.loaded = true;
      master.name = master.leader = "master1";
    });
  }

  // Instance I is ready on host I+1.
  void deploy(const std::string& service, int count) {
    serve::ServiceView view;
    view.desired.version = "1.0.0";
    view.desired.spec_digest = "deployed";
    view.desired.revision = view.endpoints.revision = 1;
    for (int index = 0; index < count; ++index) {
      const HostName host(fmt::format("host{}", index + 1));
      view.desired.placement[index] = host.str();
      view.endpoints.endpoints.push_back({{ServiceName(service), index},
                                          host,
                                          "192.0.2.1",
                                          {{"admin", 9}, {"main", 21000}},
                                          Version("1.0.0")});
      protocol::InstanceStatus status;
      status.service = service;
      status.index = index;
      status.generation = 1;
      status.version = "1.0.0";
      status.ports = {{"admin", 9}, {"main", 21000}};
      status.state = protocol::InstanceState::kReady;
      status.current = status.wanted = true;
      model_.updateHost(host, [&](serve::HostView& known) { known.instances.push_back(status); });
    }
    model_.setService(ServiceName(service), std::move(view));
  }
  void setState(const std::string& service, int index, protocol::InstanceState state) {
    model_.updateHost(HostName(fmt::format("host{}", index + 1)), [&](serve::HostView& host) {
      for (protocol::InstanceStatus& status : host.instances)
        if (status.service == service) status.state = state;
    });
  }
  void setHostState(const std::string& host, serve::HostState state) {
    model_.updateHost(HostName(host), [&](serve::HostView& known) { known.state = state; });
  }
  void changeService(const std::string& service,
                     const std::function<void(serve::ServiceView&)>& change) {
    serve::ServiceView view = *model_.service(ServiceName(service));
    change(view);
    model_.setService(ServiceName(service), std::move(view));
  }

  serve::ClusterModel& model() override { return model_; }
  registry::Registers& registers() override { return *this; }
  registry::AcceptorLinks& acceptors() override { throw std::logic_error("no acceptors"); }
  std::unique_ptr<ops::HostPool> borrowHosts(ops::EventSink&, const CancelToken*) override {
    throw std::logic_error("no hosts");
  }
  void refresh() override {}
  void log(const std::string&) override {}

  std::atomic<bool> has_quorum{true};
  std::atomic<int> failed_reads{0};

 private:
  Result<protocol::RegisterValue> read(const std::string& key) override {
    if (has_quorum) return stored_.read(key);
    ++failed_reads;
    return fail(Code::kNoQuorum, "no quorum");
  }
  Result<protocol::RegisterWriteReply> write(const std::string& key, uint64_t expected,
                                             JsonText value) override {
    return stored_.write(key, expected, std::move(value));
  }
  Result<std::vector<std::string>> list(const std::string& prefix) override {
    return stored_.list(prefix);
  }

  serve::ClusterModel model_;
  MemoryRegisters stored_;
};

// `stop` and `rollback` run until they are interrupted. Every other command succeeds at once.
class FakeRunner final : public serve::CommandRunner {
 public:
  Result<int> run(const serve::CommandCall& call, const std::string& token, ops::EventSink& events,
                  const CancelToken& cancel, const OnObject& on_object) override {
    ++runs;
    if (throws) throw std::logic_error("a defect");
    events.phase("working");
    if ((call.words[0] == "stop" || call.words[0] == "rollback") &&
        !serve::pauseFor(Millis(600'000), cancel))
      return fail(Code::kCancelled, "interrupted");
    on_object(dumpJson({{"token", token}}));
    return 0;
  }
  Json errorJson(const Error& error) const override {
    return {{"error", error.message}, {"exit", 130}};
  }
  serve::CommandVerdict verdictOf(int exit, const Json&) const override { return {exit == 0}; }
  Json instanceJson(const protocol::InstanceStatus& status, const HostName& host,
                    const std::string&, const serve::ServiceView*) const override {
    return {{"instance", fmt::format("{}/{}", status.service, status.index)}, {"host", host.str()}};
  }

  std::atomic<int> runs{0};
  std::atomic<bool> throws{false};
};

}  // namespace cctl::test
