#include "model/reference/key_versions.h"

#include <algorithm>
#include <array>
#include "base/build.h"
#include "model/core/address_host.h"
#include "model/core/schedule.h"
#include "model/render/links.h"
#include "model/render/render.h"
#include "model/render/template_tags.h"
#include "model/render/tmp_dir_use.h"
#include "model/render/webhooks.h"

namespace cctl {
namespace {

constexpr char kClusterSubject[] = "cluster.yaml";

struct KeyVersion {
  std::string_view kind;
  std::string_view path;
  const char* since;
};
constexpr KeyVersion kKeyVersions[] = {
#include "model/reference/since.inc"
};

struct FilterVersion {
  TagFilter filter;
  const char* name;
  const char* since;
};
constexpr FilterVersion kFilterVersions[] = {
    {TagFilter::kUrlEncode, "urlencode", "0.3.0"},
    {TagFilter::kUrlHost, "urlhost", "0.4.0"},
    {TagFilter::kXml, "filter `xml`", "0.9.0"},
    {TagFilter::kJson, "filter `json`", "0.9.0"},
};

std::string_view manifestTextAt(const Manifest& manifest,
                                std::initializer_list<std::string_view> keys) {
  const Node* node = &manifest.source;
  for (const std::string_view key : keys) node = node != nullptr ? node->find(key) : nullptr;
  return node != nullptr ? std::string_view(node->text()) : "";
}

bool hasSectionOnAbsentLink(const Inventory& inventory, const Manifest& manifest) {
  Problems syntax;
  for (const TemplateText& text : templateTexts(manifest, inventory.templates))
    for (const Tag& tag : scanTags(text.text, {}, syntax)) {
      if (!isSectionOnLink(tag)) continue;
      const std::vector<std::string> parts = splitName(tag.name);
      const auto is_meant = [&](const ServiceLink& link) {
        return parts.size() == 1 || link.name == parts[1];
      };
      if (std::ranges::none_of(manifest.links, is_meant)) return true;
    }
  return false;
}

struct ValueVersion {
  const char* what;
  const char* since;
  bool (*is_used)(const Inventory&, const Manifest&);
};
constexpr ValueVersion kValueVersions[] = {
    {"schedule", "0.3.0",
     [](const Inventory&, const Manifest& one) {
       return one.isJob() && isCronNewerThan020(one.schedule->cron);
     }},
    {"`user: auto`", "0.4.0",
     [](const Inventory&, const Manifest& one) { return one.hasAutoAccount(); }},
    {"link to a local port", "0.4.0",
     [](const Inventory& inventory, const Manifest& one) {
       return std::ranges::any_of(
           one.links, [&](const ServiceLink& link) { return leadsToLocalPort(inventory, link); });
     }},
    {"schedule @deploy", "0.5.0",
     [](const Inventory&, const Manifest& one) { return one.isTask(); }},
    {"value of `network`", "0.5.0",
     [](const Inventory&, const Manifest& one) {
       return one.container && one.container->outbound != Outbound::kDefault;
     }},
    {"`start-first` with `stateful`", "0.8.0",
     [](const Inventory&, const Manifest& one) { return one.overlaps(); }},
    {"`init: auto`", "0.8.0",
     [](const Inventory&, const Manifest& one) {
       return one.container && one.container->auto_init;
     }},
    {"wildcard host", "0.6.0",
     [](const Inventory&, const Manifest& one) {
       return std::ranges::any_of(one.routes, isWildcardHost, &HttpRoute::host);
     }},
    {"IP address as a route's host", "0.8.0",
     [](const Inventory&, const Manifest& one) {
       return std::ranges::any_of(one.routes, isAddressHost, &HttpRoute::host);
     }},
    {"variable `tmp_dir`", "0.10.0",
     [](const Inventory& inventory, const Manifest& one) {
       return namesTmpDir(one, inventory.templates);
     }},
    {"section on a link that it lacks", "0.11.0", hasSectionOnAbsentLink},
    {"user name with a domain", "0.10.0",
     [](const Inventory&, const Manifest& one) { return one.user.find('@') != std::string::npos; }},
    {"name of a real-time signal", "0.5.0",
     [](const Inventory&, const Manifest& one) {
       return std::ranges::any_of(std::array{"stop", "reload"}, [&](const char* key) {
         return manifestTextAt(one, {key, "signal"}).find("RTM") != std::string_view::npos;
       });
     }},
};

struct EventVersion {
  LeaderEvent event;
  const char* name;
  const char* since;
};
constexpr EventVersion kEventVersions[] = {
    {LeaderEvent::kProblem, "alert event `problem`", "0.3.0"},
    {LeaderEvent::kDeploy, "alert event `deploy`", "0.5.0"},
    {LeaderEvent::kDeployFailed, "alert event `deploy-failed`", "0.5.0"},
    {LeaderEvent::kHeartbeat, "alert event `heartbeat`", "0.11.0"},
};

// The first match of a path of the key reference, with each NAME filled in, or "".
std::string findKeyPath(const Node& node, std::string_view path) {
  for (const Node& item : node.items())
    if (std::string found = findKeyPath(item, path); !found.empty()) return found;
  const size_t dot = path.find('.');
  const std::string_view first = path.substr(0, dot);
  for (const Node::Member& member : node.members()) {
    if (first != "NAME" && first != member.key) continue;
    if (dot == std::string_view::npos) return member.key;
    if (const std::string rest = findKeyPath(member.value, path.substr(dot + 1)); !rest.empty())
      return fmt::format("{}.{}", member.key, rest);
  }
  return "";
}

void addKeyUses(std::string_view kind, const Node& source, const std::string& subject,
                VersionedUses& uses) {
  for (const KeyVersion& key : kKeyVersions)
    if (const std::string found = key.kind == kind ? findKeyPath(source, key.path) : "";
        !found.empty())
      uses.push_back({subject, found, key.since});
}

void addFilterUses(const std::string& text, const std::string& subject, VersionedUses& uses) {
  for (const FilterVersion& one : kFilterVersions)
    if (usesFilter(text, one.filter)) uses.push_back({subject, one.name, one.since});
}

// The version of installed masters ends with the digest of their executable.
Build releaseOfMasters(const std::string& masters) {
  return {masters.substr(0, masters.find('-'))};
}

}  // namespace

VersionedUses versionedUsesOf(const Inventory& inventory, const Manifest& manifest) {
  const std::string& subject = manifest.service.str();
  VersionedUses uses;
  addKeyUses("service", manifest.source, subject, uses);
  if (const ServiceName application = inventory.applicationOf(manifest.service);
      application != manifest.service)
    addKeyUses("service", inventory.applications.at(application).source, subject, uses);
  for (const TemplateText& one :
       templateTexts(manifest, inventory.templates, DeployHooks::kInclude))
    addFilterUses(one.text, subject, uses);
  for (const ValueVersion& value : kValueVersions)
    if (value.is_used(inventory, manifest)) uses.push_back({subject, value.what, value.since});
  return uses;
}

VersionedUses versionedUsesOfCluster(const Inventory& inventory) {
  VersionedUses uses;
  addKeyUses("cluster", inventory.source, kClusterSubject, uses);
  for (const LeaderAlert& rule : inventory.leader_alerts) {
    for (const EventVersion& one : kEventVersions)
      if (rule.on.contains(one.event)) uses.push_back({kClusterSubject, one.name, one.since});
    const auto* webhook = std::get_if<WebhookTarget>(&rule.target);
    if (webhook == nullptr) continue;
    addFilterUses(webhook->url.text, kClusterSubject, uses);
    if (!splitWebhookUrl(webhook->url.text).credentials.empty())
      uses.push_back({kClusterSubject, "credentials in a webhook's URL", "0.11.0"});
  }
  return uses;
}

Result<void> checkMastersAccept(const std::string& masters, const VersionedUses& uses) {
  const Build installed = releaseOfMasters(masters);
  for (const VersionedUse& use : uses)
    if (!masters.empty() && installed < Build{use.since})
      return fail(Code::kRefused,
                  "{}: the installed masters ({}) would reject its {}; run 'clusterctl serve "
                  "--install' first",
                  use.subject, masters, use.what);
  return {};
}

bool areMastersNewer(const std::string& masters, const std::string& own) {
  return !masters.empty() && releaseOfMasters(own) < releaseOfMasters(masters);
}

}  // namespace cctl
