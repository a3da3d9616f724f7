// One attempt to bring the running HAProxy up to date through its socket.
#pragma once

#include <deque>

#include "shim/ingress/proxy_commands.h"
#include "shim/ingress/proxy_files.h"

namespace cctl::shim {

// The certificates that a worker was given. A new worker gets all again, because it may have read
// the files before their last change.
struct LoadedCertificates {
  std::string worker;
  ProxyCertificates certificates;
};

class ProxyUpdate {
 public:
  struct Goal {
    ProxyServers servers;
    ProxyCertificates certificates;
    std::string stamp;  // of the config file; empty: do not prepare a reload
  };
  struct Outcome {
    std::string server_problem{};  // requests may still go to previous endpoints
    std::string certificate_problem{};
    bool needs_reload = false;
    ObservedProxy observed{};  // without a `worker` if none answered
  };
  using Done = std::function<void(Outcome)>;

  // `loop` and `loaded` must outlive it. `done` is called once, from the loop, and may destroy it.
  ProxyUpdate(EventLoop& loop, std::string socket, Goal goal, LoadedCertificates& loaded,
              Done done);

 private:
  using Next = std::function<void(const std::string& rejection)>;
  void observe(void (ProxyUpdate::*next)());
  void send(std::deque<ProxyCommand> commands, Next next);
  void setServers();
  void verifyServers();
  void setNextCertificate();
  void finish(const std::string& server_problem);

  EventLoop& loop_;
  const std::string socket_;
  Goal goal_;
  LoadedCertificates& loaded_;
  Done done_;
  ObservedProxy observed_;
  Outcome outcome_;
  std::unique_ptr<HaproxyExchange> exchange_;
};

}  // namespace cctl::shim
