#include "shim/links/forwarders.h"

#include <algorithm>

#include "shim/forward/forwarder_process.h"

namespace cctl::shim {
namespace {

constexpr Millis kGreetingPatience{1'000};
constexpr Millis kBetweenForwarderStarts{1'000};

}  // namespace

Forwarders::Forwarders(EventLoop& loop, std::string root, std::string digest, Callbacks callbacks)
    : loop_(loop),
      root_(std::move(root)),
      digest_(std::move(digest)),
      callbacks_(std::move(callbacks)) {}

// A later greeting is handled by the loop, and until then that forwarder's ports cannot be bound.
void Forwarders::adopt() {
  for (Fd& connection : connectToForwarders(root_)) addPeer(std::move(connection));
  const Deadline deadline = Deadline::in(kGreetingPatience);
  for (Peer& peer : peers_)
    while (!peer.greeting && peer.channel->awaitInput(deadline)) continue;
}

Forwarders::Peer& Forwarders::addPeer(Fd connection) {
  const auto peer = peers_.emplace(peers_.end());
  peer->channel.emplace(
      loop_, std::move(connection),
      [this, peer](ChannelMessage message) { onMessage(*peer, std::move(message)); },
      [this, peer] {
        if (accepting_ == &*peer) {
          accepting_ = nullptr;
          callbacks_.on_lost();
        }
        for (auto survey = surveys_.begin(); survey != surveys_.end();)
          stopAwaiting(survey++->first, *peer);
        peers_.erase(peer);
        callbacks_.on_change();
      });
  return *peer;
}

void Forwarders::onMessage(Peer& peer, ChannelMessage message) {
  if (const auto route = message.as<protocol::RouteMessage>()) {
    peer.sent.try_emplace(route->link.local_port);
    callbacks_.on_found(route->link, std::move(message.socket));
  }
  if (auto greeting = message.as<protocol::GreetingMessage>()) {
    peer.greeting = std::move(greeting);
    if (accepting_ == nullptr && !peer.greeting->retired && peer.greeting->digest == digest_)
      accepting_ = &peer;
    callbacks_.on_change();
  }
  if (const auto suspect = message.as<protocol::SuspectMessage>())
    callbacks_.on_suspect(suspect->address);
  if (const auto use = message.as<protocol::UseMessage>()) callbacks_.on_use(*use);
  if (const auto lack = message.as<protocol::ShortageMessage>())
    shortage_.note({lack->service, lack->held, lack->most}, loop_.now());
  if (auto report = message.as<protocol::ReportMessage>()) onReport(peer, std::move(*report));
}

Result<void> Forwarders::start() {
  if (last_start_ && loop_.now() < *last_start_ + kBetweenForwarderStarts)
    return fail(Code::kError, "the forwarder ended right after its start");
  last_start_ = loop_.now();
  auto started = startForwarder(root_, digest_);
  if (!started) return fail(started.error().context("cannot start the forwarder"));
  children_.remove_if([](const Child& child) { return child.pid() == 0; });
  children_.emplace_back(loop_, started->process.pid, std::move(started->process.pidfd));
  accepting_ = &addPeer(std::move(started->connection));
  return {};
}

Result<void> Forwarders::sync(const std::map<int, const ServedLink*>& links) {
  Result<void> outcome;
  if (links.empty()) {
    accepting_ = nullptr;
    last_start_.reset();
  } else if (accepting_ == nullptr) {
    outcome = start();
  }
  // An outdated forwarder keeps accepting until its successor has answered.
  const bool may_retire = links.empty() || (accepting_ != nullptr && accepting_->greeting);
  for (Peer& peer : peers_) {
    if (!peer.greeting) continue;
    if (peer.channel->isCongested()) {
      outcome = fail(Code::kTimeout, "a forwarder is slow to take changes");
      continue;
    }
    if (&peer != accepting_ && may_retire && !std::exchange(peer.greeting->retired, true))
      peer.channel->send(protocol::RetireMessage{});
    if (peer.greeting->format == protocol::kForwarderFormat) sendChanges(peer, links);
  }
  return outcome;
}

void Forwarders::sendChanges(Peer& peer, const std::map<int, const ServedLink*>& links) {
  std::erase_if(peer.sent, [&](const auto& one) {
    if (links.contains(one.first)) return false;
    peer.channel->send(protocol::UnrouteMessage{one.first});
    return true;
  });
  for (const auto& [port, link] : links) {
    Sent& sent = peer.sent[port];
    const bool lacks_socket = sent.socket_serial != link->socket_serial && !peer.greeting->retired;
    if (lacks_socket || sent.route_serial != link->route_serial)
      peer.channel->send(link->route, lacks_socket ? link->listener.get() : -1);
    sent = {link->route_serial, link->socket_serial};
  }
}

void Forwarders::survey(std::vector<std::string> to, Millis patience,
                        std::function<void(ForwarderSurvey)> done) {
  if (peers_.empty()) return done({});
  const protocol::SurveyMessage message{next_survey_++, std::move(to)};
  Survey& survey = surveys_[message.id];
  survey.done = std::move(done);
  survey.timeout = loop_.after(patience, [this, id = message.id] { finishSurvey(id); });
  for (Peer& peer : peers_) {
    survey.unanswered.insert(&peer);
    if (!peer.channel->isCongested()) peer.channel->send(message);
  }
}

void Forwarders::onReport(const Peer& peer, protocol::ReportMessage report) {
  const auto survey = surveys_.find(report.id);
  if (survey == surveys_.end()) return;
  ForwarderSurvey& result = survey->second.result;
  for (const protocol::LinkCounts& counts : report.links) {
    protocol::LinkCounts& sum = result.counts[counts.local_port];
    sum.open += counts.open;
    sum.waiting += counts.waiting;
    // Otherwise the counter would fall again when a retired forwarder exits.
    if (&peer != accepting_) continue;
    sum.failed = counts.failed;
    sum.connected = counts.connected;
    sum.crossed = counts.crossed;
  }
  std::move(report.connections.begin(), report.connections.end(),
            std::back_inserter(result.connections));
  stopAwaiting(report.id, peer);
}

void Forwarders::stopAwaiting(uint64_t id, const Peer& peer) {
  std::set<const Peer*>& unanswered = surveys_.at(id).unanswered;
  unanswered.erase(&peer);
  if (unanswered.empty()) finishSurvey(id);
}

void Forwarders::finishSurvey(uint64_t id) {
  auto node = surveys_.extract(id);
  Survey& survey = node.mapped();
  survey.result.complete = survey.unanswered.empty();
  survey.done(std::move(survey.result));
}

}  // namespace cctl::shim
