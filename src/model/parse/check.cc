#include "model/parse/check.h"

#include <algorithm>
#include <map>
#include <set>
#include <tuple>

#include "model/config/chosen_ports.h"
#include "model/config/dependency_graph.h"
#include "model/config/key_classes.h"
#include "model/config/limits.h"
#include "model/config/pinned_inputs.h"
#include "model/core/node_set.h"
#include "model/core/schedule.h"
#include "model/core/secrets.h"
#include "model/core/utf8.h"
#include "model/parse/check_secrets.h"
#include "model/parse/check_templates.h"
#include "model/parse/read_alerts.h"
#include "model/parse/read_backup.h"
#include "model/parse/read_guests.h"
#include "model/parse/read_ingress.h"
#include "model/parse/read_links.h"
#include "model/parse/read_teams.h"
#include "model/parse/read_vars_for.h"
#include "model/parse/read_views.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"
#include "model/parse/unknown_names.h"
#include "model/place/placement.h"
#include "model/render/links.h"
#include "model/render/member_uses.h"
#include "model/render/shadowed.h"
#include "model/render/shell_variables.h"

namespace cctl {
namespace {

// The place of a key of the manifest, or of the file when it is not there.
const Location& placeOf(const Manifest& manifest, std::initializer_list<std::string_view> keys) {
  const Node* node = &manifest.source;
  for (const std::string_view key : keys) {
    const Node* next = node->find(key);
    if (next == nullptr) return manifest.where;
    node = next;
  }
  return node->where();
}

using Variables = std::map<std::string, std::vector<const Node*>>;

// Every value of every variable: of cluster, groups, hosts, and of one service or all.
Variables variablesOf(const Inventory& inventory, const Manifest* only) {
  Variables variables;
  const auto add = [&](const Vars& vars) {
    for (const auto& [name, value] : vars) variables[name].push_back(&value);
  };
  add(inventory.vars);
  for (const auto& [group, vars] : inventory.group_vars) add(vars);
  for (const auto& [host, value] : inventory.hosts) add(value.vars);
  const auto add_service = [&](const Manifest& manifest) {
    add(manifest.vars);
    for (const SelectedVars& entry : manifest.vars_for) add(entry.vars);
  };
  if (only != nullptr)
    add_service(*only);
  else
    for (const auto& [service, manifest] : inventory.services) add_service(manifest);
  return variables;
}

void checkSecretNames(const std::map<std::string, Location>& secrets,
                      const std::vector<std::string>& names, std::string_view kind,
                      std::string otherwise, Problems& problems) {
  for (const auto& [name, where] : secrets)
    if (std::find(names.begin(), names.end(), name) == names.end())
      problems.add(where, fmt::format("secrets: there is no {} \"{}\"", kind, printable(name)),
                   spellingHint(name, names, otherwise));
}

void checkSecretLength(const std::string& name, const std::string& value, const Location& where,
                       Problems& problems) {
  if (value.empty() || value.size() >= kShortestSecret) return;
  problems.add(
      where, fmt::format("{} is named in secrets, and too short to be hidden", printable(name)),
      fmt::format("a secret needs {} characters or more to be distinguished from other text",
                  kShortestSecret));
}

void checkSecretVariables(const std::map<std::string, Location>& secrets,
                          const Variables& variables, Problems& problems) {
  for (const auto& [name, values] : variables) {
    if (secrets.count(name) == 0) continue;
    for (const Node* value : values) {
      std::vector<std::string> texts;
      addSecretValues(*value, texts);
      for (const std::string& text : texts) checkSecretLength(name, text, value->where(), problems);
    }
  }
}

class ServiceChecker {
 public:
  ServiceChecker(const Inventory& inventory, const Manifest& manifest, bool services_read,
                 HostShapes& shapes, Problems& problems, Problems& warnings)
      : inventory_(inventory),
        manifest_(manifest),
        services_read_(services_read),
        shapes_(shapes),
        problems_(problems),
        warnings_(warnings) {}

  void check() {
    checkGroup();
    checkHosts();
    checkSpread();
    checkApart();
    checkSchedule();
    checkMinServing();
    checkDependencies();
    checkLinkTargets(inventory_, manifest_, services_read_, problems_, warnings_);
    checkConfigTemplates();
    checkReloadedFiles();
    checkPorts();
    checkSecrets();
    checkEnvironment();
    checkVarsFor(inventory_, manifest_, problems_, warnings_);
    checkTemplateNames(inventory_, manifest_, shapes_, problems_);
    checkSectionValues(inventory_, manifest_, shapes_, warnings_);
    checkServiceLimits(inventory_, manifest_, problems_);
  }

 private:
  // The platform's files do not say which services a team has. A plan checks that.
  bool isTrusted(const ServiceName& name) const {
    return manifest_.team.empty() && inventory_.teamOf(name) != nullptr;
  }

  void checkGroup() {
    const std::string& group = manifest_.place.group;
    if (group.empty() || group == "all") return;
    const Location& where = placeOf(manifest_, {"place", "group"});
    const auto found = inventory_.groups.find(group);
    if (found == inventory_.groups.end())
      problems_.add(
          where, fmt::format("place.group: there is no group \"{}\"", printable(group)),
          spellingHint(group, keysOf(inventory_.groups), "add it to groups in cluster.yaml"));
    else if (found->second.empty())
      problems_.add(where, fmt::format("place.group: {} has no hosts", group), "add one to it");
  }

  void checkHosts() {
    const Node* place = manifest_.source.find("place");
    const Node* hosts = place == nullptr ? nullptr : place->find("hosts");
    if (hosts == nullptr) return;
    Problems known;  // reported when the manifest was read
    for (const auto& [name, where] : readNodeSets(*hosts, "place.hosts", known))
      if (inventory_.findHost(HostName(name)) == nullptr)
        reportUnknownHost(inventory_, "place.hosts", name, where, "add it to hosts in cluster.yaml",
                          problems_);
  }

  void checkSpread() {
    const std::string& label = manifest_.place.spread;
    if (label.empty()) return;
    std::vector<std::string> without;
    for (const HostName& name : eligibleHosts(inventory_, manifest_))
      if (inventory_.hosts.at(name).labels.count(label) == 0) without.push_back(name.str());
    if (!without.empty())
      problems_.add(placeOf(manifest_, {"place", "spread"}),
                    fmt::format("place.spread: {} without the label {}", foldNodeSet(without),
                                printable(label)),
                    "label every host of the group, or remove spread");
  }

  void checkApart() {
    for (const ServiceName& name : manifest_.place.apart) {
      const auto report = [&](const std::string& text, std::string hint) {
        problems_.add(placeOf(manifest_, {"place", "apart"}), "place.apart: " + text,
                      std::move(hint));
      };
      const Manifest* other = inventory_.findService(name);
      if (name == manifest_.service)
        report(fmt::format("{} names itself", name), "remove it; its instances avoid each other");
      else if (other == nullptr && inventory_.applications.contains(name))
        report(fmt::format("{} is an application", name),
               fmt::format("name its processes: {}",
                           fmt::join(inventory_.processesOf(name), ", ")));
      else if (other == nullptr && services_read_ && !isTrusted(name))
        report(fmt::format("there is no service \"{}\"", name),
               spellingHint(name.str(), keysOf(inventory_.services), "remove it"));
      else if (other != nullptr &&
               (needsHostOf(manifest_, *other) || needsHostOf(*other, manifest_)))
        report(fmt::format("{} and {} must share a host, for `data_of` or a link to a local port",
                           manifest_.service, name),
               "remove it");
    }
  }

  bool needsHostOf(const Manifest& one, const Manifest& other) const {
    return one.data_of == other.service ||
           std::ranges::any_of(one.links, [&](const ServiceLink& link) {
             return link.target == other.service && leadsToLocalPort(inventory_, link);
           });
  }

  void checkMinServing() {
    const int least = manifest_.upgrade.min_serving;
    const int count = instanceCount(inventory_, manifest_);
    const Location where = placeOf(manifest_, {"upgrade", "min_serving"});
    if (least > 0 && manifest_.isJob())
      problems_.add(where, "upgrade.min_serving: a job serves no clients", "remove it");
    else if (least > 0 && least >= count && count > 0)
      problems_.add(where,
                    fmt::format("upgrade.min_serving: {} leaves none of the {} instances free to "
                                "restart",
                                least, count),
                    count > 1 ? fmt::format("write at most {}, or add instances", count - 1)
                              : "remove it, or add instances");
  }

  void checkDependencies() {
    const Node* node = manifest_.source.find("depends_on");
    if (node == nullptr) return;
    for (const Node& item : node->items()) {
      const Manifest* other = inventory_.findService(ServiceName(item.text()));
      if (other != nullptr && other->isJob() && !other->isTask())
        problems_.add(item.where(),
                      fmt::format("depends_on: {} is a job and has no endpoints", item.text()),
                      "remove it from depends_on");
      if (other != nullptr || !item.isScalar() || !services_read_ ||
          isTrusted(ServiceName(item.text())))
        continue;
      problems_.add(item.where(),
                    fmt::format("depends_on: there is no service \"{}\"", printable(item.text())),
                    spellingHint(item.text(), keysOf(inventory_.services),
                                 item.text() == kConsulService ? "add `consul` to cluster.yaml"
                                                               : "add its manifest to services/"));
    }
  }

  void checkSchedule() {
    if (!manifest_.schedule) return;
    for (const std::string& doubt : cronDoubts(manifest_.schedule->cron))
      warnings_.add(placeOf(manifest_, {"schedule"}), "schedule: " + doubt, "see crontab(5)");
  }

  void checkEnvironment() {
    for (const auto& [name, value] : manifest_.env)
      for (const auto& [variable, has_default] : shellVariablesIn(value.text))
        warnings_.add(
            value.where,
            fmt::format("env.{}: ${{{}}} is passed as it is, not expanded", name, variable),
            fmt::format("to pass a value from your environment, define `secrets: {{NAME: {{env: "
                        "{}}}}}` and use \"{{{{secret.NAME}}}}\"",
                        variable));
  }

  void checkConfigTemplates() {
    for (const ConfigFile& file : manifest_.config) {
      if (file.template_name.empty() || inventory_.templates.count(file.template_name) != 0)
        continue;
      problems_.add(file.where,
                    fmt::format("config: there is no {} \"{}\"",
                                file.verbatim ? "file" : "template", printable(file.template_name)),
                    spellingHint(file.template_name, keysOf(inventory_.templates),
                                 "add it to templates/ beside cluster.yaml"));
    }
  }

  void checkReloadedFiles() {
    for (const TemplateText& file :
         configTexts(manifest_, inventory_.templates, ConfigFiles::kReadAtStart))
      for (const auto& [needed, action] : manifest_.on_change)
        if (action == OnChange::kReload && mayListInstances({file}, needed))
          problems_.add(
              file.where,
              fmt::format("config: a file with `reload: false` lists the instances of {}, "
                          "which `on_change` reloads",
                          needed),
              "move that list into another file, or write restart in `on_change`");
  }

  void checkPorts() {
    for (const Port& port : manifest_.ports)
      if (!port.isAuto() && inventory_.ports.contains(*port.fixed))
        warnings_.add(placeOf(manifest_, {"ports", port.name}),
                      fmt::format("ports.{}: {} lies in the pool for auto ports, {}-{}", port.name,
                                  *port.fixed, inventory_.ports.first, inventory_.ports.last),
                      "another service may hold it: choose one outside");
  }

  void checkSecrets() {
    const Variables variables = variablesOf(inventory_, &manifest_);
    std::vector<std::string> names = keysOf(manifest_.env);
    for (const auto& [name, values] : variables) names.push_back(name);
    checkSecretVariables(manifest_.secrets, variables, problems_);
    checkSecretNames(manifest_.secrets, names, "variable or environment variable",
                     "add it to vars or env", problems_);
    for (const auto& [name, where] : manifest_.secrets)
      if (const auto env = manifest_.env.find(name); env != manifest_.env.end())
        checkSecretLength(name, env->second.text, env->second.where, problems_);
  }

  const Inventory& inventory_;
  const Manifest& manifest_;
  const bool services_read_;
  HostShapes& shapes_;
  Problems& problems_;
  Problems& warnings_;
};

void checkCycles(const Inventory& inventory, Problems& problems) {
  for (const auto& cycle : findCycles(inventory.services)) {
    std::string path;
    for (const ServiceName& name : cycle) path += (path.empty() ? "" : " → ") + name.str();
    const Manifest& first = inventory.services.at(cycle[0]);
    const bool by_link = std::any_of(first.links.begin(), first.links.end(), [&](const auto& link) {
      return link.ordered && link.target == cycle[1];
    });
    const char* key = first.data_of == cycle[1] ? "data_of" : by_link ? "connect" : "depends_on";
    const bool has_guest = std::ranges::any_of(cycle, [&](const ServiceName& name) {
      return std::ranges::count(cycle, inventory.services.at(name).data_of) > 0;
    });
    const bool has_link = std::ranges::any_of(cycle, [&](const ServiceName& name) {
      return std::ranges::any_of(inventory.services.at(name).links, [&](const ServiceLink& link) {
        return link.ordered && std::ranges::count(cycle, link.target) > 0;
      });
    });
    problems.add(placeOf(first, {key}), fmt::format("{} has a cycle: {}", key, path),
                 has_guest  ? "the owner of the data starts first, so give its link `ordered: "
                              "false`, or remove its dependency"
                 : has_link ? "give the link of the service that starts first `ordered: false`, as "
                              "in {service: NAME, ordered: false}"
                            : "remove one of these");
  }
}

// Where it runs whatever becomes of the cluster: on every host of its place, or nobody can tell
// yet.
std::vector<HostName> certainHosts(const Inventory& inventory, const Manifest& manifest) {
  std::vector<HostName> hosts = eligibleHosts(inventory, manifest);
  const std::optional<int>& count = manifest.place.count;
  if (count && static_cast<size_t>(*count) < hosts.size()) hosts.clear();
  return hosts;
}

// The processes of an application are deployed together, so neither can take the other's place.
bool isLinkClashInApplication(const Inventory& inventory, const ServiceName& one,
                              const ServiceName& other, uint16_t port) {
  return inventory.applicationOf(one) == inventory.applicationOf(other) &&
         (findLinkAt(inventory.services.at(one), port) != nullptr ||
          findLinkAt(inventory.services.at(other), port) != nullptr);
}

// No mistake where one is to take the other's place, so that it keeps nobody from anything.
void checkSharedPorts(const Inventory& inventory, Problems& problems, Problems& warnings) {
  std::map<std::tuple<HostName, uint16_t, bool>, ServiceName> holders;
  for (const auto& [name, manifest] : inventory.services) {
    const std::vector<HostName> hosts = certainHosts(inventory, manifest);
    const auto claim = [&, &name = name, &manifest = manifest](
                           const char* key, const std::string& entry, uint16_t number, bool udp,
                           const char* hint) {
      std::map<ServiceName, std::vector<std::string>> clashes;
      for (const HostName& host : hosts) {
        const auto [holder, fresh] = holders.emplace(std::tuple{host, number, udp}, name);
        if (!fresh && holder->second != name &&
            (udp || !shareLinkPort(inventory, holder->second, name, number)))
          clashes[holder->second].push_back(host.str());
      }
      for (const auto& [other, on] : clashes) {
        const bool is_error = !udp && isLinkClashInApplication(inventory, name, other, number);
        (is_error ? problems : warnings)
            .add(placeOf(manifest, {key, entry}),
                 fmt::format("{}.{}: {} and {} cannot run side by side, both want port {} on {}",
                             key, entry, other, name, number, foldNodeSet(on)),
                 is_error
                     ? "processes share a local_port only if their links have the same service, "
                       "port and instance; give one of them a `connect` with another local_port"
                     : hint);
      }
    };
    for (const Port& port : manifest.ports)
      if (port.fixed)
        claim("ports", port.name, *port.fixed, port.udp,
              "make one of them auto, or place them on different hosts");
    for (const ServiceLink& link : manifest.links)
      if (const auto port = manifest.hostPortOf(link))
        claim("connect", link.name, *port, false,
              "choose another local_port, or place them on different hosts");
  }
}

// `zone: a` and `zone: A` would be two zones for `spread`, and `Zone` another label.
void checkCaseOfLabels(const Inventory& inventory, Problems& warnings) {
  std::map<std::string, std::string> spellings;  // the first, by its lower case
  for (const HostName& name : inventory.host_order)
    for (const auto& [label, value] : inventory.hosts.at(name).labels)
      for (const std::string& text : {label, fmt::format("{}: {}", label, value)}) {
        const auto [first, is_new] = spellings.emplace(toLowerAscii(text), text);
        if (first->second == text) continue;
        warnings.add(inventory.hosts.at(name).where,
                     fmt::format("the label \"{}\" differs from \"{}\" only in case, and counts as "
                                 "another",
                                 printable(text), printable(first->second)),
                     "write both alike");
        break;
      }
}

void checkUnusedTemplates(const Inventory& inventory, Problems& warnings) {
  std::set<std::string> used;
  for (const auto& [name, manifest] : inventory.services)
    for (const ConfigFile& file : manifest.config) used.insert(file.template_name);
  for (const auto& [name, manifest] : inventory.services)
    for (const HttpRoute& route : manifest.routes) used.insert(route.page);
  for (const auto& [name, source] : inventory.templates)
    // A template of a base may be there for another environment.
    if (used.count(name) == 0 && source.where.file.starts_with(inventory.directory + "/templates/"))
      warnings.add(source.where, "no service uses this template",
                   "remove it, or name it in a config");
}

}  // namespace

void checkInventory(const Inventory& inventory, bool services_read, Problems& problems,
                    Problems& warnings) {
  HostShapes shapes(inventory);
  for (const auto& [name, manifest] : inventory.services)
    ServiceChecker(inventory, manifest, services_read, shapes, problems, warnings).check();
  const Variables variables = variablesOf(inventory, nullptr);
  checkSecretVariables(inventory.secrets, variables, problems);
  checkCycles(inventory, problems);
  checkSharedPorts(inventory, problems, warnings);
  warnOfSecretsInAlertPrograms(inventory, warnings);
  checkCaseOfLabels(inventory, warnings);
  checkTeams(inventory, problems);
  if (!services_read) return;
  checkUnusedTemplates(inventory, warnings);
  for (const auto& [name, manifest] : inventory.services) {
    for (Problem& one : findShadowedSettings(inventory, manifest)) warnings.add(std::move(one));
    for (Problem& one : findShadowedHostVars(inventory, manifest)) warnings.add(std::move(one));
  }
  checkSecretNames(inventory.secrets, keysOf(variables), "variable", "add it to vars", problems);
  checkViews(inventory, problems);
  checkBackups(inventory, problems);
  checkSecretsOfHosts(inventory, problems);
  checkGuests(inventory, problems);
  checkRoutes(inventory, problems, warnings);
}

void checkAddedServices(const Inventory& inventory, const std::set<ServiceName>& added,
                        Problems& problems) {
  HostShapes shapes(inventory);
  Problems warnings;
  std::set<std::string> files;
  for (const ServiceName& name : added) {
    const Manifest& manifest = inventory.services.at(name);
    ServiceChecker(inventory, manifest, true, shapes, problems, warnings).check();
    files.insert(manifest.where.file);
  }
  Problems of_all;
  checkBackups(inventory, of_all);
  checkGuests(inventory, of_all);
  checkRoutes(inventory, of_all, warnings);
  for (Problem& one : of_all.sorted())
    if (files.contains(one.where.file)) problems.add(std::move(one));
  checkCycles(inventory, problems);
}

void checkTeamInventory(const Inventory& inventory, Problems& problems, Problems& warnings) {
  for (const auto& [name, manifest] : inventory.services) {
    for (const std::string& file : templatesOf(inventory, name))
      if (!inventory.templates.contains(file))
        problems.add(manifest.where, fmt::format("there is no template \"{}\"", printable(file)),
                     "add it to templates/ beside cluster.yaml");
    if (!manifest.limits.memory)
      warnings.add(manifest.where, "limits.memory is missing, so a master refuses the service",
                   "add it; it counts for the team's quota");
    if (const Node* user = manifest.source.find("user"); user != nullptr && user->text() != "auto")
      warnings.add(user->where(), "user: a master refuses any but `auto`", "remove it");
    for (const ClassifiedKey& key : classifyKeys(manifest.source))
      if (key.for_teams == KeyClass::kDenied && key.value->text() != "false")
        warnings.add(key.value->where(), fmt::format("{}: a master refuses it", printable(key.name)),
                     "remove it, or ask an operator to run this service");
  }
}

}  // namespace cctl
