#include "shim/ingress/proxy_update.h"

#include <algorithm>

#include "shim/ingress/silent_peers.h"

namespace cctl::shim {
namespace {

constexpr Millis kProxyAnswerTime{5'000};

}  // namespace

ProxyUpdate::ProxyUpdate(EventLoop& loop, std::string socket, Goal goal, LoadedCertificates& loaded,
                         Done done)
    : loop_(loop),
      socket_(std::move(socket)),
      goal_(std::move(goal)),
      loaded_(loaded),
      done_(std::move(done)) {
  observe(&ProxyUpdate::setServers);
}

void ProxyUpdate::observe(void (ProxyUpdate::*next)()) {
  exchange_ = std::make_unique<HaproxyExchange>(
      loop_, socket_, proxyQuery(), kProxyAnswerTime, [this, next](Result<std::string> answer) {
        Result<ObservedProxy> observed = answer.and_then(parseProxyAnswer);
        if (!observed) return finish(observed.error().message);
        observed_ = std::move(*observed);
        (this->*next)();
      });
}

// Stops at the first command that HAProxy rejects.
void ProxyUpdate::send(std::deque<ProxyCommand> commands, Next next) {
  if (commands.empty()) return next("");
  std::string text = commands.front().text;
  exchange_ = std::make_unique<HaproxyExchange>(
      loop_, socket_, std::move(text), kProxyAnswerTime,
      [this, rest = std::move(commands),
       then = std::move(next)](Result<std::string> answer) mutable {
        if (!answer) return finish(answer.error().message);
        if (!answer->contains(rest.front().success)) {
          std::ranges::replace(*answer, '\n', ' ');
          return then(fmt::format("HAProxy answered \"{:.200}\"", *answer));
        }
        rest.pop_front();
        send(std::move(rest), std::move(then));
      });
}

void ProxyUpdate::setServers() {
  const ServerCommands planned = serverCommands(goal_.servers, observed_);
  std::deque<ProxyCommand> commands;
  for (const auto* list : {&planned.required, &planned.cleanup})
    for (const std::string& text : *list) commands.push_back({text});
  if (hasDownServer(observed_))
    for (const std::string& text : sessionCommands(observed_, findSilentPeers()))
      commands.push_back({text});
  if (commands.empty()) return verifyServers();
  send(std::move(commands), [this](const std::string&) { observe(&ProxyUpdate::verifyServers); });
}

void ProxyUpdate::verifyServers() {
  if (const auto left = serverCommands(goal_.servers, observed_).required; !left.empty())
    return finish(fmt::format("HAProxy did not accept `{}`", left.front()));
  if (!goal_.stamp.empty() && goal_.stamp != observed_.stamp)
    return send({{kMarkReplaced}}, [this](const std::string&) {
      outcome_.needs_reload = true;
      finish("");
    });
  if (loaded_.worker != observed_.worker) loaded_ = {observed_.worker, {}};
  std::erase_if(goal_.certificates,
                [this](const auto& one) { return loaded_.certificates[one.first] == one.second; });
  setNextCertificate();
}

void ProxyUpdate::setNextCertificate() {
  if (goal_.certificates.empty()) return finish("");
  const auto& [host, certificate] = *goal_.certificates.begin();
  const std::vector<ProxyCommand> commands = certificateCommands(host, certificate, observed_);
  send({commands.begin(), commands.end()}, [this](const std::string& rejection) {
    const auto sent = goal_.certificates.extract(goal_.certificates.begin());
    if (rejection.empty())
      loaded_.certificates[sent.key()] = sent.mapped();
    else
      outcome_.certificate_problem =
          fmt::format("the certificate of {} was not loaded: {}", sent.key(), rejection);
    setNextCertificate();
  });
}

void ProxyUpdate::finish(const std::string& server_problem) {
  outcome_.server_problem = server_problem;
  outcome_.observed = std::move(observed_);
  const Done done = std::move(done_);
  done(outcome_);
}

}  // namespace cctl::shim
