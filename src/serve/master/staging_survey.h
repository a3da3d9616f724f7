// Finds the failover candidates that may lack a release, a spec or secrets. It asks a host about
// all services in one request, and again only about what has changed.
#pragma once

#include "protocol/staging.h"
#include "serve/master/master_context.h"

namespace cctl::serve {

// Not thread-safe.
class StagingSurvey {
 public:
  using Suspects = std::map<ServiceName, std::set<HostName>>;

  explicit StagingSurvey(const MasterContext& context) : context_(context) {}

  // Returns the new suspects among the hosts that are up, including those that give no answer.
  Suspects run(const Term& term, const ServiceMap& deployed);

 private:
  struct Surveyed {
    protocol::StagedDeploy deploy;
    uint64_t secrets_revision = 0;
    std::optional<std::set<HostName>> keepers{};  // of its secrets
    bool is_new = true;
  };
  using Questions = std::map<HostName, std::vector<const protocol::StagedDeploy*>>;

  [[nodiscard]] Result<void> readService(const Manifest& manifest, const ServiceView* service);
  Questions takeQuestions(const ServiceMap& deployed, Suspects& suspects);

  const MasterContext& context_;
  size_t runs_ = 0;
  uint64_t term_ = 0;
  std::shared_ptr<const Inventory> inventory_;
  std::map<ServiceName, Surveyed> services_;
  std::map<HostName, Session::weak_type> asked_over_;  // a new session may follow a quick reboot
};

}  // namespace cctl::serve
