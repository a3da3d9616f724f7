#include "shim/ingress/proxy_renewal.h"

#include <csignal>

#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"
#include "model/core/route.h"
#include "shim/ingress/proxy_commands.h"

namespace cctl::shim {
namespace {

constexpr Millis kRenewalCheckEvery{4'000};
constexpr Millis kRenewalCheckTimeout{20'000};

// The inodes and paths of the deleted files whose code the process runs; see proc_pid_maps(5).
std::string replacedCodeOf(int pid) {
  const std::string maps = readFile(fmt::format("/proc/{}/maps", pid)).value_or("");
  std::string files;
  for (const std::string_view line : splitAt(maps, "\n"))
    if (const size_t at = line.find(" r-xp ");
        at != std::string_view::npos && line.ends_with(" (deleted)"))
      files += line.substr(at);
  return files;
}

}  // namespace

// The check comes first, because the update may be incomplete, or reject the config.
void ProxyRenewal::reloadIfReplaced() {
  if (host_.loop.now() < next_check_) return;
  next_check_ = host_.loop.now() + kRenewalCheckEvery;
  const std::string replaced = replacedCodeOf(main_pid_());
  if (replaced.empty()) {
    handled_.clear();
    journaled_.clear();
  }
  if (replaced == handled_) return;
  const std::string dir = paths::ingressDir(host_.root);
  const std::string candidate = paths::join(dir, paths::kIngressRenewal);
  const auto config = readFile(paths::join(dir, paths::kIngressConfig));
  if (!config || !replaceFile(candidate, withoutPassedSockets(*config), 0600, Sync::kNo)) return;
  next_check_ += kRenewalCheckTimeout;
  check_ = startTool(host_.loop, {kIngressProgram, "-c", "-C", dir, "-f", candidate}, "",
                     kRenewalCheckTimeout,
                     [this, replaced](const CommandResult& check) { onChecked(check, replaced); });
}

void ProxyRenewal::reload(const std::string& replaced) {
  mark_ = std::make_unique<HaproxyExchange>(
      host_.loop, paths::join(paths::ingressDir(host_.root), paths::kIngressSocket), kMarkReplaced,
      kRenewalCheckEvery, [this, replaced](const Result<std::string>&) {
        if (const int pid = main_pid_(); pid > 0 && ::kill(pid, SIGUSR2) == 0) handled_ = replaced;
      });
}

void ProxyRenewal::onChecked(const CommandResult& check, const std::string& replaced) {
  if (main_pid_() <= 0) return;
  if (check.succeeded()) reload(replaced);
  protocol::Event event;
  event.kind = protocol::EventKind::kView;
  event.text = check.succeeded()
                   ? "ingress: HAProxy was updated, and is reloaded"
                   : "ingress: HAProxy was updated, but the old one runs on, because the new one "
                     "fails to check the config: " +
                         check.describe();
  if (std::exchange(journaled_, event.text) != event.text) host_.journal.append(std::move(event));
}

}  // namespace cctl::shim
