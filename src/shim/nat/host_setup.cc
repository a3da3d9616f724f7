#include "shim/nat/host_setup.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <tuple>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/define.h"
#include "shim/os/blocking_children.h"
#include "shim/os/netlink.h"

namespace cctl::shim {

CCTL_DESCRIBE(NatState) {
  v("range", m.range), v("forwarding", m.forwarding), v("in_firewalld", m.in_firewalld);
  v("problem", m.problem), v("warnings", m.warnings);
}

namespace {

// Like the kernel's settings, it does not outlast a boot.
constexpr char kNatDir[] = "/run/clusterctl-nat";
constexpr char kNatStateFile[] = "/run/clusterctl-nat/state-1.json";
constexpr char kInterfaceSettings[] = "/proc/sys/net/ipv4/conf";
constexpr Millis kVethsGoWithin{3'000};
constexpr useconds_t kVethPollMicros = 50'000;

std::vector<std::string> hostInterfaces() {
  std::vector<std::string> names = listDir(kInterfaceSettings).value_or(std::vector<std::string>());
  std::erase_if(names, [](const std::string& name) {
    return name == "all" || name == "default" || name == "lo" || name.contains('"');
  });
  return names;
}

// An interface that has just gone needs nothing.
bool isForwarding(const std::string& interface) {
  return readFile(fmt::format("{}/{}/forwarding", kInterfaceSettings, interface)).value_or("") !=
         "0\n";
}

Result<void> setForwarding(const std::string& interface, bool is_on) {
  return setIpv4Option(fmt::format("conf/{}/forwarding", interface), is_on ? "1" : "0");
}

// A reply is forwarded only if the interface that receives it forwards. Once Docker or an operator
// has turned it on for the whole host, their rules decide what passes.
std::vector<std::string> interfacesToGuard(const NatState& state) {
  std::vector<std::string> names;
  if (isForwarding("all")) return names;
  for (const std::string& name : hostInterfaces())
    if (!name.starts_with(kNatInterfacePrefix) &&
        (std::ranges::binary_search(state.forwarding, name) || !isForwarding(name)))
      names.push_back(name);
  std::ranges::sort(names);
  return names;
}

Result<Fd> lockNatState() {
  CCTL_CHECK(makeDirs(kNatDir, 0700));
  CCTL_TRY(Fd lock, openFile(kNatDir, O_RDONLY | O_DIRECTORY));
  if (::flock(lock.get(), LOCK_EX) != 0) return failErrno(errno, kNatDir);
  return lock;
}

Result<std::string> runIptables(const char* action, std::vector<std::string> rule) {
  rule.insert(rule.begin(), {"iptables", "-w", action});
  return runHostProgram(std::move(rule));
}

// An entry without --permanent is lost at a reload.
Result<void> changeTrustedZone(const char* action) {
  std::vector<std::string> argv{"firewall-cmd", "--zone=trusted",
                                fmt::format("--{}-interface={}+", action, kNatInterfacePrefix)};
  CCTL_CHECK(runHostProgram(argv));
  argv.emplace_back("--permanent");
  CCTL_CHECK(runHostProgram(argv));
  return {};
}

// firewall-cmd is slow, so it is asked only if nftables does not show the entry.
bool isInTrustedZone(std::string_view ruleset) {
  const std::string rule = fmt::format("\"{}*\" goto filter_IN_trusted", kNatInterfacePrefix);
  return ruleset.contains(rule) ||
         runHostProgram({"firewall-cmd", "--zone=trusted",
                         fmt::format("--query-interface={}+", kNatInterfacePrefix)});
}

// The rules of iptables also serve a ufw or a Docker that comes later.
void askOtherFirewalls(NatState& state, std::string_view ruleset) {
  for (const std::vector<std::string>& rule : natIptablesRules()) {
    if (runIptables("-C", rule)) continue;
    const auto added = runIptables("-I", rule);
    if (added) continue;
    if (added.error().code != Code::kNotFound)
      state.warnings.push_back("its firewall may drop the traffic of containers: " +
                               added.error().message);
    break;
  }
  const bool has_firewalld = ruleset.contains("table inet firewalld") || exists("/run/firewalld");
  if (!has_firewalld || (state.in_firewalld && isInTrustedZone(ruleset)) ||
      !runHostProgram({"firewall-cmd", "--state"}))
    return;
  const Result<void> trusted = changeTrustedZone("add");
  state.in_firewalld = trusted.has_value();
  if (!trusted)
    state.warnings.push_back("firewalld may drop the traffic of containers: " +
                             trusted.error().message);
}

std::string lineToAccept() { return fmt::format("`iifname \"{}*\" accept`", kNatInterfacePrefix); }

// The table comes before forwarding, so that the host is never a router for its neighbors.
Result<void> applyNat(NatState& state) {
  auto ruleset = runHostProgram({"nft", "--terse", "list", "ruleset"});  // a set may be huge
  if (!ruleset) ruleset = runHostProgram({"nft", "list", "ruleset"});
  if (!ruleset && ruleset.error().code == Code::kNotFound)
    return fail(Code::kFailed, "it has no nft; install the package nftables");
  CCTL_CHECK(ruleset);
  const std::string dropping = findDroppingChain(*ruleset, "forward");
  const Error blocked{Code::kFailed, fmt::format("its nftables chain `{}` drops forwarded packets; "
                                                 "add {} and `oifname \"{}*\" accept` to it",
                                                 dropping, lineToAccept(), kNatInterfacePrefix)};
  if (state.range == 0 && !dropping.empty()) return fail(blocked);  // and the host stays as it is

  NatState next = state;
  if (next.range == 0)
    next.range = chooseNatRange(readFile("/proc/self/net/route").value_or("")).value_or(0);
  if (next.range == 0)
    return fail(Code::kFailed, "its routes leave no address range for containers");
  next.forwarding = interfacesToGuard(state);
  if (next != state || countNftRules(kNatTable) != natRuleCount(next))
    CCTL_CHECK(runHostProgram({"nft", natRuleset(next)}));
  state = std::move(next);
  for (const std::string& name : hostInterfaces())
    if ((std::ranges::binary_search(state.forwarding, name) ||
         name.starts_with(kNatInterfacePrefix)) &&
        !isForwarding(name))
      CCTL_CHECK(setForwarding(name, true));

  askOtherFirewalls(state, *ruleset);
  if (const std::string chain = findDroppingChain(*ruleset, "input"); !chain.empty())
    state.warnings.push_back(fmt::format(
        "its nftables chain `{}` keeps containers from this host's own ports; add {} to it", chain,
        lineToAccept()));
  return dropping.empty() ? Result<void>() : fail(blocked);
}

}  // namespace

std::optional<NatState> readNatState() {
  auto state =
      readFile(kNatStateFile).and_then(parseJson).and_then(protocol::decodeFields<NatState>);
  return state ? std::optional(std::move(*state)) : std::nullopt;
}

bool hasNatContainers() {
  return std::ranges::any_of(hostInterfaces(), [](const std::string& name) {
    return name.starts_with(kNatInterfacePrefix);
  });
}

bool isNatIntact(const NatState& state) {
  return state.problem.empty() && countNftRules(kNatTable) == natRuleCount(state) &&
         interfacesToGuard(state) == state.forwarding &&
         std::ranges::all_of(state.forwarding, isForwarding);
}

Result<NatState> setUpNat() {
  CCTL_TRY(const Fd lock, lockNatState());
  NatState state = readNatState().value_or(NatState());
  state.problem.clear();
  state.warnings.clear();
  if (const auto applied = applyNat(state); !applied) state.problem = applied.error().message;
  CCTL_CHECK(replaceFile(kNatStateFile, protocol::encodeFields(state), 0600, Sync::kNo));
  return state;
}

std::string natMarkPath(const std::string& root) {
  return paths::join(paths::shimDir(root), "has-nat");
}

// The kernel removes the veth of a container a moment after its end. Whatever fails here is gone
// after the next boot, except the entry of firewalld, which matches no interface.
void removeNat(const std::string& root) {
  if (!exists(paths::containersDir(root)) && !exists(natMarkPath(root))) return;
  for (const Deadline end = Deadline::in(kVethsGoWithin); hasNatContainers() && !end.passed();)
    ::usleep(kVethPollMicros);
  const Result<Fd> lock = lockNatState();
  if (!lock || hasNatContainers()) return;
  const NatState state = readNatState().value_or(NatState());
  if (state.range != 0) {
    if (!isForwarding("all"))
      for (const std::string& name : state.forwarding) std::ignore = setForwarding(name, false);
    std::ignore = runHostProgram({"nft", "delete", "table", "ip", kNatTable});
  }
  if (state.range != 0 || exists(natMarkPath(root))) {
    for (const std::vector<std::string>& rule : natIptablesRules())
      std::ignore = runIptables("-D", rule);
    std::ignore = changeTrustedZone("remove");
  }
  std::ignore = removeTree(natMarkPath(root));
  std::ignore = removeTree(kNatDir);
}

}  // namespace cctl::shim
