#include "model/config/team_rules.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/split.h"
#include "model/config/key_classes.h"
#include "model/core/utf8.h"
#include "model/parse/reader.h"
#include "model/place/placement.h"
#include "model/render/links.h"
#include "model/render/member_uses.h"
#include "model/render/repository.h"
#include "model/render/value_uses.h"

namespace cctl {
namespace {

constexpr uint64_t kLeastQuotaOfInstance = 128U << 20U;
constexpr uint64_t kMostTeamLogBytes = 1U << 30U;
constexpr uint64_t kMostTeamOpenFiles = 65'536;
constexpr size_t kMostTeamPorts = 8;
constexpr int kLeastTeamBackupDays = 30;

// The reasons for refusing one manifest.
class TeamFaults {
 public:
  // A rule that holds for all teams.
  void add(std::string_view key, std::string_view rule) {
    lines_.push_back(
        fmt::format("`{}` {}; only an operator can deploy that", printable(key), rule));
  }
  // A limit that the key `entry` of the team's entry sets.
  void add(std::string_view key, std::string_view rule, const Team& team, std::string_view entry) {
    lines_.push_back(fmt::format("`{}` {}; an operator can change `teams.{}.{}` in cluster.yaml",
                                 printable(key), rule, team.name, entry));
  }
  // A mistake that the manifest's author can correct.
  void addMistake(std::string_view key, std::string_view what, std::string_view fix) {
    lines_.push_back(fmt::format("`{}` {}; {}", printable(key), what, fix));
  }
  bool empty() const { return lines_.empty(); }
  Result<void> result(std::string_view service) const {
    if (lines_.empty()) return {};
    return fail(Code::kRefused, "{}: nothing was changed:{}{}", printable(service),
                lines_.size() == 1 ? " " : "\n  ", fmt::join(lines_, "\n  "));
  }

 private:
  std::vector<std::string> lines_;
};

// What a team's client puts in the place of a repository, and of a secret's source.
bool isClientsPlaceholder(const ClassifiedKey& key) {
  return (key.path == "image" && key.value->text() == "true") ||
         (key.path == "secrets.NAME.env" && key.value->text() == kSentSecretSource);
}

enum class KeyAuthor { kTeam, kOperator };

void addKeyFaults(const Node& manifest, KeyAuthor author, TeamFaults& faults) {
  for (const ClassifiedKey& key : classifyKeys(manifest)) {
    const bool is_off = !key.path.empty() && key.value->text() == "false";
    if (key.for_teams == KeyClass::kDenied && !is_off)
      faults.add(key.name, "is not for teams");
    else if (key.for_teams == KeyClass::kClient && author == KeyAuthor::kTeam &&
             !isClientsPlaceholder(key))
      faults.add(key.name, "must stay on the team's machine");
  }
}

bool staysInOwnDirectories(std::string_view workdir) {
  for (const std::string_view own : {"{{release_dir}}", "{{data_dir}}"}) {
    if (!workdir.starts_with(own)) continue;
    const std::string_view rest = workdir.substr(own.size());
    return rest.empty() ||
           (rest.starts_with('/') && isPathBelow(rest.substr(1)) && !rest.contains("{{"));
  }
  return false;
}

// The name of its account, or for an image the user ID.
std::string accountIdOf(const Inventory& inventory, const Manifest& manifest) {
  if (!manifest.container) return inventory.userOf(manifest);
  const std::string user = containerUser(manifest.user, inventory.accountOwnerOf(manifest).str());
  return user.substr(0, user.find(':'));
}

class TeamRules {
 public:
  TeamRules(const Inventory& inventory, const Team& team, const Manifest& manifest)
      : inventory_(inventory), team_(team), manifest_(manifest) {}

  Result<void> check() {
    const KeyAuthor author = manifest_.team.empty() ? KeyAuthor::kOperator : KeyAuthor::kTeam;
    addKeyFaults(manifest_.source, author, faults_);
    checkNames();
    checkLinks();
    checkRoutes();
    checkPlace();
    checkAccount();
    checkIsolation();
    checkSharedData();
    checkPorts();
    checkLimits();
    checkWaits();
    // An operator's spec keeps the values that the operator gave it. Templates are rendered for the
    // hosts of `place`, so that must be valid first.
    if (author == KeyAuthor::kTeam && faults_.empty()) {
      checkSecretNames();
      checkTemplateScope();
    }
    return faults_.result(manifest_.service.str());
  }

 private:
  bool owns(const ServiceName& name) const {
    const Team* owner = inventory_.teamOf(name);
    return owner != nullptr && owner->name == team_.name;
  }

  void requireOwn(std::string_view key, const ServiceName& name) {
    if (!owns(name))
      faults_.add(key, fmt::format("names {}, which is not the team's", name), team_, "services");
  }

  void checkNames() {
    requireOwn("service", manifest_.service);
    if (const ServiceName application = inventory_.applicationOf(manifest_.service);
        application != manifest_.service)
      requireOwn("service", application);
    if (manifest_.isGuest()) requireOwn("data_of", manifest_.data_of);
    for (const ServiceName& name : manifest_.place.apart) requireOwn("place.apart", name);
    // `on_change` names only these.
    if (const Node* needed = manifest_.source.find("depends_on"))
      for (const Node& name : needed->items()) requireOwn("depends_on", ServiceName(name.text()));
  }

  // A dependent service can roll back its dependency, and a link to a local port pins both ends.
  void checkLinks() {
    for (const ServiceLink& link : manifest_.links) {
      const std::string key = "connect." + link.name;
      if (manifest_.hostPortOf(link))
        faults_.add(key + ".local_port", "needs a private network, or it takes a port of the host");
      if (owns(link.target)) continue;
      if (!team_.used_services.contains(link.target))
        faults_.add(key, fmt::format("leads to {}, which the team may not use", link.target), team_,
                    "uses");
      else if (link.ordered && manifest_.team.empty())
        faults_.addMistake(key, "leads to another owner's service, and is ordered by default",
                           "give it `ordered: false`");
      else if (link.ordered)
        faults_.add(key + ".ordered", "must be false for another owner's service");
      else if (leadsToLocalPort(inventory_, link))
        faults_.add(key, "leads to a `local` port of another owner");
    }
  }

  void checkRoutes() {
    for (const HttpRoute& route : manifest_.routes)
      if (!team_.domains.contains(route.host))
        faults_.add(route.redirect_to.empty() ? "route.host" : "route.redirect_from",
                    fmt::format("names {}, which is not a domain of the team", route.host), team_,
                    "domains");
  }

  // Another group may lie within the team's today, and grow beyond it.
  void checkPlace() {
    const Place& place = manifest_.place;
    std::vector<HostName> hosts = eligibleHosts(inventory_, manifest_);
    hosts.append_range(place.hosts);
    if ((!place.group.empty() && place.group != team_.hosts) ||
        !std::ranges::all_of(
            hosts, [&](const HostName& host) { return isHostOfTeam(inventory_, team_, host); }))
      faults_.add("place", fmt::format("must name the group {}, or hosts of it", team_.hosts),
                  team_, "hosts");
  }

  // A name decides the ID of its account, so a team could search for one that collides.
  void checkAccount() {
    if (manifest_.user != kAutoUser) return faults_.add("user", "must be auto");
    const std::string own = accountIdOf(inventory_, manifest_);
    for (const auto& [name, other] : inventory_.services)
      if (!owns(name) && accountIdOf(inventory_, other) == own)
        return faults_.add("service", "has a name that gives it the account of another owner");
  }

  void checkIsolation() {
    if (const Node* sandbox = manifest_.source.find("sandbox");
        sandbox != nullptr && sandbox->text() != "basic" && sandbox->text() != "strict")
      faults_.add("sandbox", "must be basic or strict");
    if (manifest_.container && manifest_.container->host_network)
      faults_.add("network", "must not be host");
    if (!manifest_.container && manifest_.workdir &&
        !staysInOwnDirectories(manifest_.workdir->text))
      faults_.add("workdir", "must be in the release or in the data directory");
  }

  // Root mounts a volume by its path, which a plain program in the same directory could replace by
  // a link. So what is deployed counts too.
  void checkSharedData() {
    const auto check = [&](const Manifest& other) {
      if (other.container.has_value() == manifest_.container.has_value()) return;
      if (other.service == manifest_.data_of || other.data_of == manifest_.service)
        faults_.add("data_of", fmt::format("joins it with {}, and only one of them has an image",
                                           other.service));
      else if (other.service == manifest_.service && manifest_.container &&
               !manifest_.container->volumes.empty())
        faults_.add("volumes", "cannot take the place of a plain program that is still deployed");
    };
    for (const auto& [name, other] : inventory_.services)
      if (!other.is_stand_in) check(other);
    for (const auto& [name, deployed] : inventory_.stand_ins) check(deployed->manifest);
  }

  void checkPorts() {
    if (manifest_.ports.size() > kMostTeamPorts)
      faults_.add("ports", fmt::format("may have at most {} entries", kMostTeamPorts));
    for (const Port& port : manifest_.ports) {
      if (!port.isAuto()) faults_.add("ports." + port.name, "must be auto");
      if (port.is_public && !team_.allows_public)
        faults_.add("ports." + port.name + ".public", "is not allowed", team_, "public");
    }
  }

  // Not checked here: the parser bounds `reserve` by `memory`, and the shim bounds `nproc`.
  void checkLimits() {
    const Limits& limits = manifest_.limits;
    if (!limits.memory)
      faults_.addMistake("limits.memory", "is missing",
                         "add it, because the team's quota counts it");
    if (limits.nofile > kMostTeamOpenFiles)
      faults_.add("limits.nofile", fmt::format("may be at most {}", kMostTeamOpenFiles));
    if (limits.scheduling.nice.value_or(0) < 0) faults_.add("limits.nice", "must not be negative");
    if (limits.scheduling.oom_score.value_or(0) < 0)
      faults_.add("limits.oom_score", "must not be negative");
    const LogLimits& logs = manifest_.logs;
    if (logs.max_size * (static_cast<uint64_t>(logs.keep) + 1) > kMostTeamLogBytes)
      faults_.add("logs", "may keep at most 1G, with the current file");
    if (const auto& backup = manifest_.backup;
        backup && backup->keep_days != 0 && backup->keep_days < kLeastTeamBackupDays)
      faults_.add("backup.keep", fmt::format("must be at least {}d", kLeastTeamBackupDays));
  }

  void checkWaits() {
    const auto timeout = [](const std::optional<HookCommand>& hook) {
      return hook ? hook->timeout : Millis(0);
    };
    const ServiceHooks& hooks = manifest_.hooks;
    const std::pair<std::string_view, Millis> waits[] = {
        {"stop.grace", manifest_.stop.grace},
        {"upgrade.drain", manifest_.upgrade.drain},
        {"upgrade.min_drain", manifest_.upgrade.min_drain},
        {"upgrade.observe", manifest_.upgrade.observe},
        {"health.start_timeout", manifest_.health.start_timeout},
        {manifest_.isTask() ? "schedule.timeout" : "hooks.pre_deploy.timeout",
         timeout(hooks.pre_deploy)},
        {"hooks.post_deploy.timeout", timeout(hooks.post_deploy)},
        {"hooks.pre_start.timeout", timeout(hooks.pre_start)},
        {"hooks.pre_stop.timeout", timeout(hooks.pre_stop)},
        {"check.timeout", timeout(manifest_.check)},
        {"reload.timeout", manifest_.reload ? timeout(manifest_.reload->command) : Millis(0)}};
    for (const auto& [key, wait] : waits)
      if (wait > kLongestTeamWait) faults_.add(key, "may be at most 1h");
  }

  bool hasVariable(const std::string& name) const {
    return manifest_.setsVariable(name) || team_.used_variables.contains(name);
  }

  void refuseVariable(const std::string& name) {
    faults_.add("vars." + name, "is not a variable of the team", team_, "uses");
  }

  void requireOwnSecret(const std::string& name) {
    if (!manifest_.secret_sources.contains(name))
      faults_.addMistake("secret." + name, "is not in the team's `secrets`",
                         "correct the name, or add it there");
  }

  void checkSecretNames() {
    std::vector<TemplateText> of_backups;
    if (inventory_.backups) of_backups = repositoryTexts(*inventory_.backups);
    if (manifest_.backup) of_backups.append_range(repositoryTexts(manifest_.backup->repository));
    for (const std::string& name : membersNamedIn(of_backups, "secret"))
      if (manifest_.secret_sources.contains(name))
        faults_.add("secrets." + name, "has the name of a secret of `backups`");
    for (const std::string& name : ingressSecretsOf(manifest_)) requireOwnSecret(name);
    for (const auto& [name, where] : manifest_.secrets)
      if (!hasVariable(name) && !manifest_.env.contains(name)) refuseVariable(name);
  }

  // The renderer leaves other values out of a team's scope. This looks with an operator's scope, so
  // that a section which would reach one is refused, and not rendered without it.
  void checkTemplateScope() {
    Manifest unscoped = manifest_;
    unscoped.team.clear();
    if (const auto& backup = manifest_.backup) {
      unscoped.run.append_range(backup->dump);
      unscoped.run.append_range(backup->load);
    }
    for (const std::string& value : valuesUsedBy(inventory_, std::move(unscoped)).names) {
      const std::vector<std::string_view> parts = splitAt(value, ".");
      if (parts.size() != 2) continue;  // a part of a variable that is listed too
      const std::string name(parts[1]);
      if (parts[0] == "secret")
        requireOwnSecret(name);
      else if (!hasVariable(name))
        refuseVariable(name);
    }
  }

  const Inventory& inventory_;
  const Team& team_;
  const Manifest& manifest_;
  TeamFaults faults_;
};

}  // namespace

Result<void> checkTeamKeys(const Node& manifest) {
  TeamFaults faults;
  addKeyFaults(manifest, KeyAuthor::kTeam, faults);
  const Node* name = manifest.find("service");
  return faults.result(name != nullptr ? name->text() : manifest.where().file);
}

Result<void> checkTeamManifest(const Inventory& inventory, const Team& team,
                               const Manifest& manifest) {
  return TeamRules(inventory, team, manifest).check();
}

Result<void> checkTeamName(const Inventory& inventory, const Team& team, const ServiceName& name) {
  if (const Team* owner = inventory.teamOf(name); owner != nullptr && owner->name == team.name)
    return {};
  return fail(Code::kRefused,
              "nothing was changed: {0} is not a service of the team {1}; an operator can change "
              "`teams.{1}.services` in cluster.yaml",
              printable(name.str()), team.name);
}

bool isHostOfTeam(const Inventory& inventory, const Team& team, const HostName& host) {
  const Host* found = inventory.findHost(host);
  return found != nullptr && found->groups.contains(team.hosts);
}

uint64_t quotaOfInstance(const Manifest& manifest) {
  return std::max(manifest.limits.memory.value_or(0), kLeastQuotaOfInstance);
}

}  // namespace cctl
