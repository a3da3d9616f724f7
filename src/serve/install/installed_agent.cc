#include "serve/install/installed_agent.h"

#include <malloc.h>
#include <netinet/in.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include <atomic>
#include <csignal>
#include <cstdlib>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "serve/consul/agent.h"
#include "serve/install/notify_shim.h"

namespace cctl::serve {
namespace {

constexpr int kPassedSocket = 3;
constexpr Millis kAgentTickEvery{100};
constexpr int kTicksPerReport = 20;
constexpr Millis kOpenRequestsEndWithin{3'000};

std::atomic<bool> is_reload_due{false};  // for the signal handler

// The agent needs no token, so it must never serve another address.
Result<void> checkPassedSocket() {
  sockaddr_in address{};
  socklen_t size = sizeof address;
  if (::getsockname(kPassedSocket, reinterpret_cast<sockaddr*>(&address), &size) == 0 &&
      address.sin_family == AF_INET && address.sin_addr.s_addr == htonl(INADDR_LOOPBACK))
    return {};
  return fail(Code::kRefused,
              "the shim has passed no socket on 127.0.0.1; upgrade it with 'clusterctl bootstrap'");
}

Result<ConsulAgentConfig> readAgentConfig(const std::string& file) {
  CCTL_TRY(const std::string text, readFile(file));
  return parseConsulAgentConfig(text).transform_error(
      [&](Error error) { return error.context(file); });
}

void prepareAgentProcess() {
  ::mallopt(M_ARENA_MAX, 1);  // each connection has a thread
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  struct sigaction action{};
  action.sa_handler = [](int) { is_reload_due = true; };
  action.sa_flags = SA_RESTART;
  ::sigaction(SIGUSR1, &action, nullptr);
}

}  // namespace

Result<void> runInstalledAgent(const std::string& release_dir, const std::string& config_file,
                               const std::function<void(const std::string&)>& log,
                               const CancelToken& stop) {
  const size_t end_of_root = release_dir.rfind(paths::serviceDir("", kConsulService) + "/");
  const char* const host = std::getenv("CLUSTERCTL_HOST");
  if (end_of_root == std::string::npos || host == nullptr)
    return fail(Code::kUsage, "only a shim starts the agent; add `consul` to cluster.yaml");
  CCTL_CHECK(checkPassedSocket());
  prepareAgentProcess();
  CCTL_TRY(ConsulAgentConfig config, readAgentConfig(config_file));
  LocalNaming naming(release_dir.substr(0, end_of_root));
  ConsulAgent agent(host, std::move(config), naming, log);
  http::ServerOptions options = ConsulAgent::serverOptions();
  options.listener = kPassedSocket;
  CCTL_TRY(const auto server,
           http::Server::start(std::move(options), std::bind_front(&ConsulAgent::answer, &agent)));
  CCTL_CHECK(notifyShim("READY=1"));

  for (int tick = 0; pauseFor(kAgentTickEvery, stop); ++tick) {
    // The status is sent each time, because a new shim lacks it.
    if (tick % kTicksPerReport == 0) (void)notifyShim("WATCHDOG=1\nSTATUS=" + agent.lastRefusal());
    if (!is_reload_due.exchange(false)) continue;
    Result<ConsulAgentConfig> fresh = readAgentConfig(config_file);
    if (fresh) agent.setConfig(std::move(*fresh));
    log(fresh ? "reloaded the config" : "keeping the last config: " + fresh.error().message);
  }
  agent.releaseQueries();
  server->finish(Deadline::in(kOpenRequestsEndWithin));
  return {};
}

}  // namespace cctl::serve
