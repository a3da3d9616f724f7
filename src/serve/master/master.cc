#include "serve/master/master.h"

#include <algorithm>

#include "serve/master/ingress_monitor.h"
#include "serve/master/leader_answers.h"
#include "serve/master/service_monitor.h"
#include "serve/master/settings_monitor.h"
#include "serve/master/team_monitor.h"

namespace cctl::serve {
namespace {

constexpr Millis kTickEvery{50};
constexpr int kJobsPerTick = 100;
constexpr Millis kLongestBudgetWait{5'000};
constexpr size_t kQuickThreads = 16;
constexpr size_t kSlowThreads = 64;

class RunningMaster final : public Master, private SessionListener {
 public:
  RunningMaster(std::shared_ptr<const Inventory> inventory, Dialer& dialer, MasterOptions options)
      : options_(std::move(options)),
        sessions_(dialer, options_.runtime),
        registers_(acceptors_, options_.open_registers),
        campaign_(registers_, options_.name, options_.runtime) {
    model_.updateMaster([this](MasterView& master) { master.name = options_.name; });
    sessions_.listen(*this);
    setInventory(std::move(inventory));
    obstacles_.share();
    ticker_ = options_.runtime.clock->every(kTickEvery, [this] { return tick(); });
    campaign_.start(
        [this](const CampaignState& before, const CampaignState& now) { onCampaign(before, now); });
  }

  // Jobs end first, because they may need the sessions to undo their work and to unlock.
  ~RunningMaster() override {
    campaign_.resign();
    stopping_.cancel();
    quick_jobs_->stop();
    slow_jobs_->stop();
    pusher_.stop();
    ticker_.reset();
    sessions_.close();
  }

  void setInventory(std::shared_ptr<const Inventory> inventory) override {
    teams_.setInventory(inventory, [&] { configure(inventory); });
  }

  void configure(const std::shared_ptr<const Inventory>& inventory) {
    model_.updateMaster([&](MasterView& master) {
      master.inventory_problem.clear();
      master.registry_members = inventory->registry_hosts;
      if (inventory->registry_engine != RegistryEngine::kBuiltin) master.registry_members.clear();
    });
    hosts_.configure(*inventory);
    registers_.setInventory(inventory);
    watch_.setInventory(*inventory);
    settings_.suspect(inventory->host_order);
  }

  void resign() override {
    campaign_.resign();
    model_.updateMaster([](MasterView& master) { master.leads = false; });
  }

  ClusterModel& model() override { return model_; }
  registry::Registers& registers() override { return registers_; }
  registry::AcceptorLinks& acceptors() override { return acceptors_; }
  void log(const std::string& line) override { options_.log(line); }

  std::unique_ptr<ops::HostPool> borrowHosts(ops::EventSink& events,
                                             const CancelToken* cancel) override {
    return std::make_unique<BorrowedHosts>(sessions_, model_.inventory(), events, cancel);
  }

  void refresh() override {
    hosts_.refresh();
    services_.refresh();
  }

 private:
  bool tick() {
    campaign_.noteAlive();
    hosts_.tick();
    witnesses_.tick();
    ingress_.tick();
    teams_.tick();
    budget_.refill();
    if (is_loaded_ || !services_.hasReadAll()) return true;
    const auto snapshot = model_.snapshot();
    is_loaded_ = std::ranges::none_of(snapshot->hosts, [](const auto& one) {
      return one.second->state == HostState::kConnecting;
    });
    if (is_loaded_) model_.updateMaster([](MasterView& master) { master.loaded = true; });
    return true;
  }

  void onCampaign(const CampaignState& before, const CampaignState& now) {
    const bool has_quorum = now.problem.empty();
    const bool is_back = has_quorum && !before.problem.empty();
    const bool is_new_term = now.term != before.term;
    // Silence means nothing if this master was the one that was cut off or frozen.
    if (is_back || (before.leads && (!now.leads || is_new_term))) hosts_.restartTimers();
    model_.updateMaster([&](MasterView& master) {
      master.leader = now.leader;
      master.leads = now.leads;
      master.term = now.term;
      master.has_quorum = has_quorum;
    });
    noteQuorum(now.problem);
    if (before.leads && !now.leads) log("no longer the leader, because the lease has expired");
    if (!now.leader.empty() && (now.leader != before.leader || is_new_term))
      context_.announce("leader", {}, {},
                        fmt::format("{} leads, in term {}", now.leader, now.term));
    if (has_quorum) refresh();
    if (now.leads && (!before.leads || is_new_term)) takeOver();
  }

  // Sessions take a moment to open, so a registry that is not there at the start is no news.
  void noteQuorum(const std::string& problem) {
    constexpr Millis kWorthALine{3'000};
    const std::lock_guard lock(quorum_mutex_);
    quorum_problem_ = problem;
    if (problem.empty()) {
      if (std::exchange(is_quorum_logged_, false))
        context_.announce("quorum", {}, {}, "the registry answers again");
      return;
    }
    slow_jobs_->post("log the quorum", kWorthALine, [this] {
      const std::lock_guard later(quorum_mutex_);
      if (!quorum_problem_.empty() && !std::exchange(is_quorum_logged_, true))
        context_.announce("no-quorum", {}, {},
                          "deciding nothing until the registry answers: " + quorum_problem_);
    });
  }

  void takeOver() {
    for (const auto snapshot = model_.snapshot(); const auto& [name, service] : snapshot->services)
      services_.revisit(name, Millis(0));
    repairs_.sweep();
    settings_.suspect(model_.inventory()->host_order);
  }

  void onOpen(const Session& session) override {
    model_.updateHost(session->name, [&](HostView& host) {
      host.address = session->published_address;
      host.shim_version = session->hello.version;
      host.refuses_login = false;
    });
    hosts_.onSession(*session);
    reports_.readCpus(*session);
    settings_.suspect({session->name});
    pusher_.flush();
  }

  void onDialFailed(const HostName& host, const Error& error) override {
    hosts_.onDialFailed(host, error);
    const bool refuses = error.cause == Cause::kSshLoginFailed;
    if (const auto view = model_.host(host); view && view->refuses_login != refuses)
      model_.updateHost(host, [&](HostView& changed) { changed.refuses_login = refuses; });
  }

  void onHeard(const HostName& host) override { hosts_.onHeard(host); }

  void onItem(const HostName& host, protocol::WatchItem item) override {
    const std::vector<protocol::LeaderQuestion> questions = std::exchange(item.questions, {});
    reports_.take(host, std::move(item));
    hosts_.onHeard(host);
    for (const auto& question : questions)
      answerQuestion(context_, reports_, copies_, host, question);
  }

  const MasterOptions options_;
  CancelToken stopping_;
  ClusterModel model_;
  SessionPool sessions_;
  SessionAcceptors acceptors_{sessions_};
  ReopenedRegisters registers_;
  Campaign campaign_;
  EndpointPusher pusher_{sessions_, [this] { return campaign_.term() != nullptr; }};
  WorkBudget budget_{kJobsPerTick, kLongestBudgetWait};
  const std::unique_ptr<Jobs> quick_jobs_ =
      options_.runtime.make_jobs({kQuickThreads, &budget_, options_.log});
  const std::unique_ptr<Jobs> slow_jobs_ =
      options_.runtime.make_jobs({kSlowThreads, &budget_, options_.log});
  const MasterContext context_{
      options_.runtime,
      options_.ignored,
      model_,
      sessions_,
      registers_,
      campaign_,
      pusher_,
      *quick_jobs_,
      *slow_jobs_,
      budget_,
      stopping_,
      options_.log,
      [this](const ServiceName& service, Millis delay) { services_.revisit(service, delay); }};
  HostMonitor hosts_{context_};
  InstanceReports reports_{context_};
  ReleaseCopies copies_{context_};
  ObstacleRecord obstacles_{context_};
  InstanceWitnesses witnesses_{context_, hosts_, obstacles_};
  Repairs repairs_{context_, hosts_, reports_, witnesses_, obstacles_};
  ServiceMonitor services_{context_, repairs_};
  IngressMonitor ingress_{context_};
  SettingsMonitor settings_{context_};
  TeamMonitor teams_{context_};
  RegistryWatch watch_{
      [this](const ServiceName& service) { services_.revisit(service, Millis(0)); },
      [this] { refresh(); }};
  std::unique_ptr<ops::Ticker> ticker_;
  bool is_loaded_ = false;  // only tick() uses it

  std::mutex quorum_mutex_;
  std::string quorum_problem_;
  bool is_quorum_logged_ = false;
};

}  // namespace

std::unique_ptr<Master> Master::start(std::shared_ptr<const Inventory> inventory, Dialer& dialer,
                                      MasterOptions options) {
  return std::make_unique<RunningMaster>(std::move(inventory), dialer, std::move(options));
}

}  // namespace cctl::serve
