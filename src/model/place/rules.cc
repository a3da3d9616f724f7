#include "model/place/rules.h"

#include <algorithm>
#include <array>
#include <map>
#include <span>
#include <string_view>

#include "model/config/chosen_ports.h"
#include "model/core/node_set.h"

namespace cctl {

// HostChooser::Table has members of these types, so they need linkage.

// A host of the place.
struct PlaceCandidate {
  HostName name;
  const OccupiedHost* host = nullptr;
  const int* own = nullptr;       // the instances of the service on it
  const int* on_label = nullptr;  // and on all hosts with its value of the `spread` label
  Reserved recorded{};            // what `host` counts for the service, which `own` replaces
  bool is_avoided = false;
  bool lacks_secret = false;
};

// What the rules know of the instance that needs a host.
struct PlaceApplicant {
  ServiceName service;
  const Inventory* inventory = nullptr;
  Footprint footprint{};
  int per_host = 1;
  bool is_deploy = false;
  const PlaceCandidate* approved = nullptr;
  // Of memory if the footprint has that, and otherwise of CPUs.
  uint64_t median_limit = 0;
  uint64_t median_size = 0;
  std::span<const ServiceName> unwanted{};
};

enum class PlaceRuleEffect {
  kExcludes,
  kExcludesUnlessDeploy,  // a deploy ranks the host last
  kLastResort,            // ranks; a host that scores has no room
  kRanks,
};
enum class PlaceRuleScope {
  kAll,
  kWithCount,
  kWithoutCount,
  kWithPort,
  kWithMemory,
  kWithLimit,
  kWithApart,
};

struct PlaceRuleRow {
  PlaceRule rule;
  PlaceRuleEffect effect;
  PlaceRuleScope scope;
  // Less is better. An exclusion applies unless it is 0.
  double (*score)(const PlaceApplicant&, const PlaceCandidate&);
  std::string_view merit{};  // of a host that wins by this rule
};

namespace {

// A fixed port of the applicant that another service has on the host. Null if there is none.
const std::pair<const FixedPort, InstanceId>* findTakenPort(const PlaceApplicant& a,
                                                            const PlaceCandidate& c) {
  for (const FixedPort& port : a.footprint.ports)
    for (auto [one, end] = c.host->ports.equal_range(port); one != end; ++one)
      if (one->second.service != a.service &&
          (port.udp || !shareLinkPort(*a.inventory, a.service, one->second.service, port.number)))
        return &*one;
  return nullptr;
}

uint64_t memoryWithApplicant(const PlaceApplicant& a, const PlaceCandidate& c) {
  return c.host->reserved.memory - c.recorded.memory +
         a.footprint.memory * static_cast<uint64_t>(*c.own + 1);
}

bool lacksMemory(const PlaceCandidate& c, uint64_t needed) {
  const uint64_t memory = c.host->condition.size.memory;
  return memory > 0 && needed > memory;
}

// Limits often add up to more than a host has, on purpose. So in a deploy without a written reserve
// every excess counts the same, and the spread decides among such hosts.
double relativeExcess(const PlaceApplicant& a, const PlaceCandidate& c) {
  const uint64_t needed = memoryWithApplicant(a, c);
  const uint64_t memory = c.host->condition.size.memory;
  if (!lacksMemory(c, needed)) return 0;
  if (a.is_deploy && !a.footprint.is_promised) return 1;
  return static_cast<double>(needed - memory) / static_cast<double>(memory);
}

int countUnwanted(const PlaceApplicant& a, const OccupiedHost& host) {
  int count = 0;
  for (const ServiceName& service : a.unwanted) count += host.countOf(service);
  return count;
}

uint64_t sharedLimit(const PlaceApplicant& a, const Footprint& footprint) {
  return a.footprint.memory > 0 ? footprint.memory : footprint.cpu;
}

uint64_t sharedSize(const PlaceApplicant& a, const PlaceCandidate& c) {
  const HostSize& size = c.host->condition.size;
  return a.footprint.memory > 0 ? size.memory : static_cast<uint64_t>(size.cpus) * 1000;
}

double reservedShare(const PlaceApplicant& a, const PlaceCandidate& c) {
  const Reserved& all = c.host->reserved;
  const bool of_memory = a.footprint.memory > 0;
  const uint64_t limits =
      of_memory ? memoryWithApplicant(a, c)
                : all.cpu - c.recorded.cpu + a.footprint.cpu * static_cast<uint64_t>(*c.own + 1);
  const int unlimited = of_memory ? all.without_memory_limit - c.recorded.without_memory_limit
                                  : all.without_cpu_limit - c.recorded.without_cpu_limit;
  const uint64_t size = sharedSize(a, c);
  return static_cast<double>(limits + a.median_limit * static_cast<uint64_t>(unlimited)) /
         static_cast<double>(size > 0 ? size : a.median_size);
}

using A = const PlaceApplicant&;
using C = const PlaceCandidate&;

// kPlace makes the candidates, and kOrder is their order, so neither has a row.
constexpr std::array<PlaceRuleRow, 18> kRuleRows{{
    {PlaceRule::kDrained, PlaceRuleEffect::kExcludes, PlaceRuleScope::kAll,
     [](A, C c) -> double { return c.host->condition.is_drained; }},
    {PlaceRule::kAvoided, PlaceRuleEffect::kExcludes, PlaceRuleScope::kAll,
     [](A, C c) -> double { return c.is_avoided; }},
    {PlaceRule::kLacksSecret, PlaceRuleEffect::kExcludes, PlaceRuleScope::kWithCount,
     [](A, C c) -> double { return c.lacks_secret; }},
    {PlaceRule::kPerHost, PlaceRuleEffect::kExcludes, PlaceRuleScope::kWithoutCount,
     [](A a, C c) -> double { return *c.own >= a.per_host; }},
    {PlaceRule::kOwnPort, PlaceRuleEffect::kExcludes, PlaceRuleScope::kWithPort,
     [](A a, C c) -> double { return *c.own > 0 && !a.footprint.shares_ports; }},
    {PlaceRule::kOtherPort, PlaceRuleEffect::kExcludesUnlessDeploy, PlaceRuleScope::kWithPort,
     [](A a, C c) -> double { return findTakenPort(a, c) != nullptr; },
     "its fixed ports are free there"},
    {PlaceRule::kDown, PlaceRuleEffect::kExcludesUnlessDeploy, PlaceRuleScope::kAll,
     [](A, C c) -> double { return c.host->condition.is_down; }, "that host is not down"},
    {PlaceRule::kApproved, PlaceRuleEffect::kRanks, PlaceRuleScope::kAll,
     [](A a, C c) -> double { return &c != a.approved; }, "the plan names that host"},
    {PlaceRule::kAnswers, PlaceRuleEffect::kLastResort, PlaceRuleScope::kWithCount,
     [](A, C c) -> double { return c.host->condition.is_silent; }, "that host answers"},
    {PlaceRule::kDiskNotFull, PlaceRuleEffect::kLastResort, PlaceRuleScope::kWithCount,
     [](A, C c) -> double { return c.host->condition.size.disk == DiskSpace::kFull; },
     "that host's disk is not full"},
    {PlaceRule::kLargeEnough, PlaceRuleEffect::kLastResort, PlaceRuleScope::kWithMemory,
     [](A a, C c) -> double { return lacksMemory(c, a.footprint.memory); },
     "that host's memory covers its limit"},
    {PlaceRule::kMemoryFits, PlaceRuleEffect::kLastResort, PlaceRuleScope::kWithMemory,
     relativeExcess, "that host's memory covers the limits of all its instances, or comes closest"},
    {PlaceRule::kSpreadOverLabel, PlaceRuleEffect::kRanks, PlaceRuleScope::kAll,
     [](A, C c) -> double { return *c.on_label; },
     "that host's `spread` label has the fewest instances of the service"},
    {PlaceRule::kSpreadOverHosts, PlaceRuleEffect::kRanks, PlaceRuleScope::kAll,
     [](A, C c) -> double { return *c.own; }, "that host has the fewest instances of the service"},
    {PlaceRule::kApart, PlaceRuleEffect::kRanks, PlaceRuleScope::kWithApart,
     [](A a, C c) -> double { return countUnwanted(a, *c.host); },
     "that host has the fewest instances that it is to be `apart` from"},
    {PlaceRule::kDiskHasRoom, PlaceRuleEffect::kRanks, PlaceRuleScope::kWithCount,
     [](A, C c) -> double { return c.host->condition.size.disk != DiskSpace::kRoom; },
     "that host's disk is not nearly full"},
    {PlaceRule::kLowestShare, PlaceRuleEffect::kRanks, PlaceRuleScope::kWithLimit, reservedShare,
     "that host has the lowest reserved share"},
    {PlaceRule::kFewestInstances, PlaceRuleEffect::kRanks, PlaceRuleScope::kWithCount,
     [](A, C c) -> double { return c.host->reserved.instances - c.recorded.instances; },
     "that host has the fewest instances"},
}};

bool isInScope(PlaceRuleScope scope, const Place& place, const PlaceApplicant& applicant) {
  const Footprint& footprint = applicant.footprint;
  switch (scope) {
    case PlaceRuleScope::kAll:
      return true;
    case PlaceRuleScope::kWithCount:
      return place.count.has_value();
    case PlaceRuleScope::kWithoutCount:
      return !place.count;
    case PlaceRuleScope::kWithPort:
      return !footprint.ports.empty();
    case PlaceRuleScope::kWithMemory:
      return place.count && footprint.memory > 0;
    case PlaceRuleScope::kWithLimit:
      return place.count && footprint.hasLimit();
    case PlaceRuleScope::kWithApart:
      return place.count && !applicant.unwanted.empty();
  }
  return false;
}

// Of the values that are not 0; 1 if there is none.
uint64_t medianOfKnown(std::vector<uint64_t> values) {
  std::erase(values, 0);
  if (values.empty()) return 1;
  const auto middle = values.begin() + std::ssize(values) / 2;
  std::ranges::nth_element(values, middle);
  return *middle;
}

}  // namespace

// The rows that apply to one service.
struct PlaceRuleSet {
  explicit PlaceRuleSet(const PlaceInput& input)
      : applicant{.service = input.manifest.service,
                  .inventory = &input.inventory,
                  .footprint = footprintOf(input.manifest),
                  .per_host = input.manifest.place.per_host,
                  .is_deploy = input.is_deploy},
        unwanted(unwantedNeighbors(input.manifest, input.occupancy)),
        recorded(input.occupancy.footprint(input.manifest.service)),
        avoided(input.avoided),
        without_secrets(input.without_secrets) {
    applicant.unwanted = unwanted;
    const Place& place = input.manifest.place;
    for (const PlaceRuleRow& row : kRuleRows) {
      if (!isInScope(row.scope, place, applicant)) continue;
      const bool spares_deploy = row.effect == PlaceRuleEffect::kExcludesUnlessDeploy;
      if (row.effect == PlaceRuleEffect::kExcludes || (spares_deploy && !input.is_deploy))
        exclusions.push_back(&row);
      else if (!spares_deploy || place.count)
        rankings.push_back(&row);
    }
  }

  // The occupancy counts `recorded_count` instances of the service on the host.
  PlaceCandidate candidate(const HostName& name, const OccupiedHost& host,
                           int recorded_count) const {
    PlaceCandidate one{.name = name,
                       .host = &host,
                       .is_avoided = avoided.contains(name),
                       .lacks_secret = without_secrets.contains(name)};
    one.recorded.add(recorded, recorded_count);
    return one;
  }

  // Null if none applies.
  const PlaceRuleRow* findExclusion(const PlaceCandidate& one) const {
    for (const PlaceRuleRow* row : exclusions)
      if (row->score(applicant, one) > 0) return row;
    return nullptr;
  }

  bool hasRoom(const PlaceCandidate& one) const {
    return std::ranges::none_of(rankings, [&](const PlaceRuleRow* row) {
      return row->effect == PlaceRuleEffect::kLastResort && row->score(applicant, one) > 0;
    });
  }

  PlaceApplicant applicant;
  std::vector<const PlaceRuleRow*> exclusions{};
  std::vector<const PlaceRuleRow*> rankings{};
  std::vector<ServiceName> unwanted;
  const Footprint& recorded;  // what the occupancy counts for one instance
  std::set<HostName> avoided;
  std::set<HostName> without_secrets;
};

TargetCheck::TargetCheck(const PlaceInput& input) : rules_(std::make_unique<PlaceRuleSet>(input)) {}
TargetCheck::TargetCheck(TargetCheck&&) noexcept = default;
TargetCheck::~TargetCheck() = default;

bool TargetCheck::accepts(const HostName& name, const OccupiedHost& host, int own) const {
  PlaceCandidate one = rules_->candidate(name, host, own);
  one.own = &own;
  return rules_->findExclusion(one) == nullptr && rules_->hasRoom(one);
}

int TargetCheck::countUnwanted(const OccupiedHost& host) const {
  return cctl::countUnwanted(rules_->applicant, host);
}

// The hosts of the service's place, and its instances.
struct HostChooser::Table : PlaceRuleSet {
  using PlaceRuleSet::PlaceRuleSet;

  std::vector<PlaceCandidate> candidates{};
  std::map<HostName, size_t> positions{};
  struct OwnCount {
    int on_host;
    int* on_label;  // in `by_label`
  };
  std::map<HostName, OwnCount> by_host{};  // the instances of the service
  std::map<std::string, int> by_label{};

  // Reads the host's label only once, because that is a search among all hosts.
  OwnCount& countOf(const PlaceInput& input, const HostName& host) {
    const auto [found, is_new] = by_host.try_emplace(host, OwnCount{0, nullptr});
    if (is_new)
      found->second.on_label =
          &by_label[labelOf(input.inventory, host, input.manifest.place.spread)];
    return found->second;
  }

  void addCandidate(const PlaceInput& input, const HostName& name) {
    if (!positions.try_emplace(name, candidates.size()).second) return;
    const OwnCount& own = countOf(input, name);
    const OccupiedHost& host = input.occupancy.host(name);
    PlaceCandidate& one =
        candidates.emplace_back(candidate(name, host, host.countOf(applicant.service)));
    one.own = &own.on_host;
    one.on_label = own.on_label;
  }

  void findMedians(const Occupancy& occupancy) {
    std::vector<uint64_t> limits{sharedLimit(applicant, applicant.footprint)};
    for (const ServiceName& service : occupancy.services())
      if (service != applicant.service)
        limits.push_back(sharedLimit(applicant, occupancy.footprint(service)));
    applicant.median_limit = medianOfKnown(std::move(limits));
    std::vector<uint64_t> sizes;
    sizes.reserve(candidates.size());
    for (const PlaceCandidate& one : candidates) sizes.push_back(sharedSize(applicant, one));
    applicant.median_size = medianOfKnown(std::move(sizes));
  }

  // Null if the host is not in the place.
  const PlaceCandidate* find(const HostName& host) const {
    const auto position = positions.find(host);
    return position == positions.end() ? nullptr : &candidates[position->second];
  }

  std::string describe(PlaceRule rule, const PlaceCandidate& one) const {
    switch (rule) {
      case PlaceRule::kDrained:
        return "drained";
      case PlaceRule::kAvoided:
        return "the instance has failed there, or is being moved away";
      case PlaceRule::kLacksSecret:
        return "a secret of the service has no value for that host";
      case PlaceRule::kPerHost:
        return "`per_host` is reached";
      case PlaceRule::kOwnPort:
        return fmt::format("port {} is taken by another instance of {}",
                           applicant.footprint.ports.front().number, applicant.service);
      case PlaceRule::kOtherPort: {
        const auto& [port, holder] = *findTakenPort(applicant, one);
        return fmt::format("port {} is taken by {}", port.number, holder.service);
      }
      default:
        return "down";
    }
  }
};

std::string HostChoice::explain() const {
  const auto* const row = std::ranges::find(kRuleRows, rule, &PlaceRuleRow::rule);
  return fmt::format("goes to {}: {}", placed.host,
                     row != kRuleRows.end() ? row->merit
                     : rule ? "of several equally good hosts, it is the first in the inventory"
                            : "it is the only host that fits");
}

std::vector<ServiceName> unwantedNeighbors(const Manifest& manifest, const Occupancy& occupancy) {
  std::vector<ServiceName> all = manifest.place.apart;
  for (const ServiceName& other : occupancy.avoidedBy(manifest.service))
    if (!std::ranges::contains(all, other)) all.push_back(other);
  return all;
}

HostChooser::HostChooser(PlaceInput input, const Placement& own)
    : input_(std::move(input)), table_(std::make_unique<Table>(input_)) {
  for (const Placed& one : own) add(one.host);
  for (const HostName& name : eligibleHosts(input_.inventory, input_.manifest))
    table_->addCandidate(input_, name);
  if (table_->applicant.footprint.hasLimit()) table_->findMedians(input_.occupancy);
}

HostChooser::~HostChooser() = default;

void HostChooser::count(const HostName& host, int change) {
  Table::OwnCount& own = table_->countOf(input_, host);
  own.on_host += change;
  *own.on_label += change;
}

std::optional<HostChoice> HostChooser::chooseHost(const InstanceId& id) const {
  PlaceApplicant applicant = table_->applicant;
  if (const auto approved = std::ranges::find(input_.approved, id, &Placed::instance);
      approved != input_.approved.end())
    applicant.approved = table_->find(approved->host);
  const std::vector<const PlaceRuleRow*>& rows = table_->rankings;
  const PlaceCandidate* best = nullptr;
  std::vector<double> scores(rows.size());  // of the best
  std::optional<size_t> deciding;           // the row at which the next best falls behind
  for (const PlaceCandidate& one : table_->candidates) {
    if (table_->findExclusion(one) != nullptr) continue;
    size_t row = 0;
    if (best != nullptr) {
      double score = 0;
      while (row < rows.size() && (score = rows[row]->score(applicant, one)) == scores[row]) ++row;
      const bool wins = row < rows.size() && score < scores[row];
      deciding = wins ? row : std::max(row, deciding.value_or(0));
      if (!wins) continue;
    }
    best = &one;
    for (; row < rows.size(); ++row) scores[row] = rows[row]->score(applicant, one);
  }
  if (best == nullptr) return std::nullopt;
  HostChoice choice{{id, best->name}, std::nullopt};
  if (deciding) choice.rule = *deciding < rows.size() ? rows[*deciding]->rule : PlaceRule::kOrder;
  return choice;
}

std::optional<PlaceRule> HostChooser::checkHost(const HostName& host) const {
  const PlaceCandidate* one = table_->find(host);
  if (one == nullptr) return PlaceRule::kPlace;
  const PlaceRuleRow* row = table_->findExclusion(*one);
  return row != nullptr ? std::optional(row->rule) : std::nullopt;
}

bool HostChooser::mayStay(const HostName& host) const {
  const PlaceCandidate* one = table_->find(host);
  return one != nullptr && std::ranges::none_of(table_->exclusions, [&](const PlaceRuleRow* row) {
           return (row->rule == PlaceRule::kPerHost || row->rule == PlaceRule::kOwnPort) &&
                  row->score(table_->applicant, *one) > 0;
         });
}

bool HostChooser::hasRoom(const HostName& host) const {
  const PlaceCandidate* one = table_->find(host);
  return one != nullptr && table_->hasRoom(*one);
}

double HostChooser::excessAt(const HostName& host) const {
  const PlaceCandidate* one = table_->find(host);
  const PlaceApplicant& applicant = table_->applicant;
  return one == nullptr || applicant.footprint.memory == 0 ? 0 : relativeExcess(applicant, *one);
}

int HostChooser::countRoomyHosts(int enough) const {
  int found = 0;
  for (const PlaceCandidate& one : table_->candidates)
    if (table_->findExclusion(one) == nullptr && table_->hasRoom(one) && ++found >= enough) break;
  return found;
}

Crowding HostChooser::crowdingAt(const HostName& host) const {
  if (const PlaceCandidate* one = table_->find(host))
    return {*one->on_label, *one->own, countUnwanted(table_->applicant, *one->host)};
  const auto own = table_->by_host.find(host);
  const auto label =
      table_->by_label.find(labelOf(input_.inventory, host, input_.manifest.place.spread));
  return {label != table_->by_label.end() ? label->second : 0,
          own != table_->by_host.end() ? own->second.on_host : 0,
          countUnwanted(table_->applicant, input_.occupancy.host(host))};
}

std::string HostChooser::explainExclusion(const HostName& host) const {
  const std::optional<PlaceRule> rule = checkHost(host);
  if (!rule) return {};
  if (rule != PlaceRule::kPlace) return table_->describe(*rule, *table_->find(host));
  return fmt::format("its place is {}",
                     foldNames(eligibleHosts(input_.inventory, input_.manifest)));
}

std::string HostChooser::explainExclusions(bool omits_avoided) const {
  std::map<std::pair<PlaceRule, std::string>, std::vector<HostName>> by_reason;
  for (const PlaceCandidate& one : table_->candidates)
    if (const PlaceRuleRow* row = table_->findExclusion(one);
        row != nullptr && !(omits_avoided && row->rule == PlaceRule::kAvoided))
      by_reason[{row->rule, table_->describe(row->rule, one)}].push_back(one.name);
  std::vector<std::string> parts;
  for (const auto& [reason, hosts] : by_reason) {
    const bool is_drained = reason.first == PlaceRule::kDrained;
    parts.push_back(fmt::format(
        "{}: {}{}", foldNames(hosts), reason.second,
        is_drained ? fmt::format(" until 'clusterctl undrain {}'", hosts.front()) : ""));
  }
  if (parts.empty()) return omits_avoided ? "its place has no more" : "its place has no hosts";
  return fmt::format("{}", fmt::join(parts, "; "));
}

std::vector<HostName> Placing::chosenHosts() const {
  std::set<HostName> hosts;
  for (const HostChoice& choice : choices) hosts.insert(choice.placed.host);
  return {hosts.begin(), hosts.end()};
}

Result<Placing> placeAll(const PlaceInput& input, Placement previous) {
  const ServiceName& service = input.manifest.service;
  const auto count = static_cast<size_t>(input.count());
  HostChooser chooser(input, {});
  std::map<int, HostName> hosts;
  std::ranges::sort(previous);
  if (input.manifest.isJob() && std::max(count, previous.size()) > 1)
    std::erase_if(previous, [&](const Placed& one) { return one.instance.index >= input.count(); });
  for (const auto& [id, host] : previous)
    if (hosts.size() < count && id.index >= 0 && chooser.mayStay(host) &&
        hosts.emplace(id.index, host).second)
      chooser.add(host);
  Placing placing;
  for (int index = 0; hosts.size() < count; ++index) {
    if (hosts.contains(index)) continue;
    const std::optional<HostChoice> choice = chooser.chooseHost({service, index});
    const bool is_retry = !input.avoided.empty();
    if (!choice)
      return fail(Code::kBadInput,
                  "no {}host can take {}/{} ({}); add hosts to `place` in its manifest",
                  is_retry ? "other " : "", service, index, chooser.explainExclusions(is_retry));
    hosts[index] = choice->placed.host;
    chooser.add(choice->placed.host);
    placing.choices.push_back(*choice);
  }
  for (const auto& [index, host] : hosts) placing.placement.push_back({{service, index}, host});
  return placing;
}

Placement examplePlacement(const Inventory& inventory, const Manifest& manifest) {
  const Occupancy empty;
  return placeAll({inventory, manifest, empty}).value_or(Placing()).placement;
}

}  // namespace cctl
