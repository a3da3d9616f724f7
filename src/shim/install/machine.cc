#include "shim/install/machine.h"

#include <unistd.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <tuple>

#include "base/cancel.h"
#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/define.h"
#include "shim/install/identity.h"
#include "shim/monitor/witness.h"
#include "shim/os/addresses.h"
#include "shim/os/sealed_file.h"

namespace cctl::shim {
namespace {

constexpr Millis kAddressesComeWithin{30'000};  // cron may start the shim before DHCP has answered
constexpr useconds_t kAddressPollMicros = 250'000;
constexpr Millis kOriginalAnswersWithin{5'000};

struct MachineRecord {
  std::string id{};
  std::string address{};
  int ssh_port = 22;
  bool is_clone = false;
  std::vector<std::string> host_keys{};  // digests of those of sshd
  bool operator==(const MachineRecord&) const = default;
};

CCTL_DESCRIBE(MachineRecord) {
  v("id", m.id), v("address", m.address), v("ssh_port", m.ssh_port), v("clone", m.is_clone);
  v.maybe("host_keys", m.host_keys);
}

std::optional<MachineRecord> loadMachine(const std::string& root) {
  const auto record = readSealed(paths::machineFile(root), "machine")
                          .and_then(protocol::decodeFields<MachineRecord>);
  return record ? std::optional(*record) : std::nullopt;
}

Result<void> saveMachine(const std::string& root, const MachineRecord& record) {
  CCTL_TRY(const Json body, parseJson(protocol::encodeFields(record)));
  return writeSealed(paths::machineFile(root), "machine", body, Sync::kYes, 0644);
}

// Empty if the host has none, or none yet.
std::string readMachineId() {
  const std::string text = readFile("/etc/machine-id", 4096).value_or("");
  return text.starts_with("uninitialized") ? "" : text.substr(0, text.find('\n'));
}

bool hasOtherId(const MachineRecord& record) {
  const std::string id = readMachineId();
  return !record.id.empty() && !id.empty() && id != record.id;
}

// Without their comments, which may name the host.
std::vector<std::string> readHostKeys() {
  std::vector<std::string> digests;
  for (const std::string& name : listDir("/etc/ssh").value_or(std::vector<std::string>())) {
    if (!name.starts_with("ssh_host_") || !name.ends_with("_key.pub")) continue;
    const std::string line = readFile("/etc/ssh/" + name, 1U << 16U).value_or("");
    if (const size_t blank = line.find(' '); blank != std::string::npos)
      digests.push_back(sha256Hex(line.substr(0, line.find_first_of(" \n", blank + 1))));
  }
  std::ranges::sort(digests);
  return digests;
}

// cloud-init gives a clone new host keys, and leaves its machine ID.
bool hasOtherHostKeys(const MachineRecord& record) {
  const std::vector<std::string> keys = readHostKeys();
  return !record.host_keys.empty() &&
         std::ranges::find_first_of(keys, record.host_keys) == keys.end();
}

bool hasLostAddress(const MachineRecord& record) {
  return !record.address.empty() && std::ranges::count(localAddresses(), record.address) == 0;
}

// SSH may arrive through a tunnel, at a loopback address.
std::string ownOrMainAddress(const std::string& wanted) {
  const std::vector<std::string> own = localAddresses();
  return own.empty() ? "" : std::ranges::count(own, wanted) > 0 ? wanted : own.front();
}

void awaitAnyAddress() {
  const Deadline deadline = Deadline::in(kAddressesComeWithin);
  while (localAddresses().empty() && !deadline.passed()) ::usleep(kAddressPollMicros);
}

bool answersSsh(const MachineRecord& record) {
  const SystemClock clock;
  EventLoop loop(clock);
  std::optional<protocol::WitnessResult> result;
  Witness witness(loop, [&](protocol::WitnessResult seen) {
    result = seen;
    loop.stop();
  });
  if (witness.begin({record.address, record.ssh_port, kOriginalAnswersWithin}) && !result)
    loop.run();
  return result == protocol::WitnessResult::kBanner;
}

}  // namespace

Result<void> recordMachine(const std::string& root, const SshArrival& arrival, bool confirms) {
  const std::optional<MachineRecord> known = loadMachine(root);
  const bool is_other = known && (known->is_clone || hasOtherId(*known));
  const MachineRecord now{readMachineId(), ownOrMainAddress(arrival.address), arrival.port, false,
                          readHostKeys()};
  if (known == now || (is_other && !confirms)) return {};
  const Result<void> saved = saveMachine(root, now);
  return is_other ? saved : Result<void>();  // a shim must also start on a full disk
}

bool isNewMachine(const std::string& root) {
  const std::optional<MachineRecord> known = loadMachine(root);
  return known && (known->is_clone || hasOtherId(*known));
}

bool mayBeCopy(const std::string& root) {
  const std::optional<MachineRecord> known = loadMachine(root);
  return known && (known->is_clone || hasOtherId(*known) || hasLostAddress(*known));
}

bool detectClone(const std::string& root) {
  std::optional<MachineRecord> known = loadMachine(root);
  if (!known || known->is_clone) return known.has_value();
  if (!hasOtherId(*known) && !hasOtherHostKeys(*known)) return false;
  awaitAnyAddress();
  known->is_clone = hasLostAddress(*known) && answersSsh(*known);
  // If the disk refuses the record, the next start observes the same again.
  if (known->is_clone) std::ignore = saveMachine(root, *known);
  return known->is_clone;
}

bool isKnownClone(const std::string& root) {
  return loadMachine(root).value_or(MachineRecord()).is_clone;
}

std::string whyCloneIsHeld(const std::string& root) {
  const MachineRecord known = loadMachine(root).value_or(MachineRecord());
  return fmt::format(
      "this machine is a clone of {0}, so its shim starts nothing: its machine ID or host key has "
      "changed, and another machine has answered at {1}. If it is to replace that machine, run "
      "'clusterctl "
      "bootstrap {0}'. To clear it, list it under a new name, and run 'clusterctl unbootstrap HOST "
      "--purge'",
      loadIdentity(root).value_or(Identity()).host, known.address);
}

}  // namespace cctl::shim
