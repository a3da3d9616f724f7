#include "shim/links/links.h"

#include <cerrno>

#include "model/render/links.h"
#include "shim/decide/link_check.h"
#include "shim/discovery/view_text.h"
#include "shim/links/link_rules.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {
namespace {

constexpr Millis kLinkReservation{60'000};
constexpr Millis kLinkRecheck{1'000};
constexpr Millis kCountsPatience{500};  // rollouts poll `status`
constexpr Millis kConnectionsPatience{5'000};
constexpr int kLinkBacklog = 4'096;  // holds new connections while the forwarder restarts

Result<Fd> listenOnLoopback(int port) {
  CCTL_TRY(const SocketAddress address, socketAddress(kLinkHost, port));
  Fd socket(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int on = 1;
  if (!socket || ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      ::bind(socket.get(), &address.any, sizeof address) != 0 ||
      ::listen(socket.get(), kLinkBacklog) != 0)
    return failErrno(errno, fmt::format("cannot listen on {}:{}", kLinkHost, port));
  return socket;
}

}  // namespace

Links::Links(Host& host, Supervisor& supervisor, Names& names, const Runs& runs, ReachWatch& reach,
             Primaries& primaries, Records& records, std::string digest)
    : host_(host),
      supervisor_(supervisor),
      names_(names),
      runs_(runs),
      reach_(reach),
      primaries_(primaries),
      forwarders_(
          host.loop, host.root, std::move(digest),
          {[this](const protocol::Link& link, Fd listener) { onFound(link, std::move(listener)); },
           [this] {
             record(protocol::EventKind::kLost, "",
                    "the forwarder ended, and its connections with it; starting another");
           },
           [this] { updateSoon(); },
           [this](const protocol::TcpAddress& address) { reach_.suspect(address); },
           [&records](const protocol::UseMessage& use) {
             records.addUse(use.target, protocol::kLinkUse, use.service, use.connections);
           }}) {
  names.onChange([this](const std::string& service) { onTargetChanged(service); });
  primaries.onChange([this](const std::string& service) { onTargetChanged(service); });
}

void Links::onTargetChanged(const std::string& target) {
  for (auto& [port, entry] : entries_)
    if (const protocol::Link& link = entry.served.route.link;
        link.target == target || (link.service == target && !link.zone.empty())) {
      entry.has_endpoints = false;
      updateSoon();
    }
}

void Links::onStopped(const protocol::LinksStoppedRequest& request) {
  stopped_at_[request.target] = request.revision;
  onTargetChanged(request.target);
}

void Links::resume() {
  forwarders_.adopt();
  update();
}

void Links::updateSoon() {
  if (!soon_.pending()) soon_ = host_.loop.after(Millis(0), [this] { update(); });
}

void Links::close() {
  closed_ = true;
  entries_.clear();
  [[maybe_unused]] const auto retired = forwarders_.sync({});  // nobody is left to try again
}

Links::Entry& Links::entryFor(const protocol::Link& link) {
  Entry& entry = entries_[link.local_port];
  if (entry.served.route.link != link) {
    entry.served.route.link = link;
    entry.has_endpoints = false;
  }
  return entry;
}

Result<void> Links::bind(Entry& entry) {
  if (entry.served.listener) return {};
  CCTL_TRY(entry.served.listener, listenOnLoopback(entry.served.route.link.local_port));
  entry.served.socket_serial = ++serial_;
  return {};
}

// It counts as forwarded, so that a run in progress keeps it.
void Links::onFound(const protocol::Link& link, Fd listener) {
  if (!listener) return;
  Entry& entry = entries_.contains(link.local_port) ? entries_[link.local_port] : entryFor(link);
  entry.forwarded = true;
  entry.names.try_emplace(link.service, link.name);
  if (entry.served.listener) return;
  entry.served.listener = std::move(listener);
  entry.served.socket_serial = ++serial_;
}

Result<protocol::ReservedLinks> Links::reserve(protocol::LinksReserveRequest request) {
  updateSoon();
  for (protocol::Link& link : request.links) {
    CCTL_CHECK(checkLink(link));
    const auto port = link.hasChosenPort()
                          ? reserveChosen(link)
                          : reserveOne(link, {request.pool_low, request.pool_high});
    if (!port)
      return fail(port.error().context(fmt::format("link {}.{}", link.service, link.name)));
    link.local_port = *port;
    entries_.at(*port).reserved_until = host_.loop.now() + kLinkReservation;
  }
  return protocol::ReservedLinks{std::move(request.links)};
}

// The port keeps its present target until a generation has the edited link.
Result<int> Links::reserveChosen(protocol::Link& link) {
  Entry& entry = entries_.contains(link.local_port) ? entries_.at(link.local_port) : entryFor(link);
  const protocol::Link& holder = entry.served.route.link;
  if (holder.service != link.service && !entry.names.contains(link.service) &&
      !haveSameTarget(holder, link))
    return fail(Code::kRefused, "port {} is taken by the link {}.{}; choose another `local_port`",
                link.local_port, holder.service, holder.name);
  protocol::Link as_holder = link;
  as_holder.service = holder.service;
  as_holder.name = holder.name;
  link.port_claim =
      holder.port_claim + (isSameLink(holder, as_holder) && holder.hasChosenPort() ? 0 : 1);
  CCTL_CHECK(bind(entry));
  return link.local_port;
}

// A port that another process has taken is not given out again, so a new generation escapes it.
Result<int> Links::reserveOne(protocol::Link link, PortPool pool) {
  for (auto& [port, entry] : entries_)
    if (protocol::isSameLink(entry.served.route.link, link) && pool.low <= port &&
        port <= pool.high && bind(entry))
      return port;
  CCTL_TRY(link.local_port, supervisor_.chooseLinkPort(pool));
  CCTL_CHECK(bind(entryFor(link)));
  return link.local_port;
}

Result<void> Links::openForRun(const std::vector<protocol::Link>& links) {
  if (links.empty()) return {};
  const std::map<int, protocol::Link> in_use = mergeLinks(supervisor_.linksInUse());
  for (const protocol::Link& link : links)
    if (const auto old = in_use.find(link.local_port);
        link.hasChosenPort() && old != in_use.end() && link.port_claim >= old->second.port_claim &&
        !haveSameTarget(link, old->second))
      return fail(Code::kFailed,
                  "connect.{} was edited, but port {} still leads to its old target, {}; apply the "
                  "edit first with 'clusterctl apply', and then repeat this command",
                  link.name, link.local_port, old->second.target);
  for (const protocol::Link& link : links) {
    Entry& entry = entryFor(link);
    entry.forwarded = true;
    entry.names[link.service] = link.name;
  }
  update();
  return {};
}

void Links::update() {
  if (closed_) return;
  bool recheck = selectForwarded();
  std::map<int, const ServedLink*> served;
  for (auto& [port, entry] : entries_) {
    if (!entry.forwarded) continue;
    refresh(entry);
    recheck |= !entry.problem.empty();
    served[port] = &entry.served;
  }
  const Result<void> synced = forwarders_.sync(served);
  forwarder_problem_ = synced ? "" : synced.error().message;
  recheck_.reset();
  if (!synced || recheck) recheck_ = host_.loop.after(kLinkRecheck, [this] { update(); });
}

// Forwards the links of generations and runs, and closes those that nobody uses or has reserved.
// Returns whether a run or a reservation keeps one open.
bool Links::selectForwarded() {
  const std::vector<protocol::Link> links = supervisor_.linksInUse();
  const std::map<int, protocol::Link> in_use = mergeLinks(links);
  for (const auto& [port, link] : in_use) entryFor(link).reserved_until = {};
  std::map<int, std::map<std::string, std::string>> names;
  for (const protocol::Link& link : links) names[link.local_port][link.service] = link.name;
  bool is_used_by_run = false;
  for (auto& [port, entry] : entries_) {
    for (const auto& [service, name] : std::exchange(entry.names, std::move(names[port])))
      if (!entry.names.contains(service) && runs_.hasRunInProgress(service)) {
        entry.names[service] = name;
        is_used_by_run = true;
      }
    entry.forwarded = !entry.names.empty();
  }
  std::erase_if(entries_, [now = host_.loop.now()](const auto& one) {
    return !one.second.forwarded && one.second.reserved_until <= now;
  });
  return is_used_by_run || entries_.size() > in_use.size();
}

void Links::refresh(Entry& entry) {
  const protocol::Link& link = entry.served.route.link;
  const Result<void> bound = bind(entry);
  if (bound.has_value() != entry.problem.empty())
    record(bound ? protocol::EventKind::kHealthy : protocol::EventKind::kLost, link.service,
           fmt::format("link {}: {}", link.name, bound ? "listens now" : bound.error().message));
  entry.problem = bound ? "" : bound.error().message;
  if (std::exchange(entry.has_endpoints, true)) return;
  const std::string* endpoints = names_.shown(link.target);
  const std::vector<Endpoint> all = parseShownEndpoints(endpoints != nullptr ? *endpoints : "[]");
  const auto& replica_set = entry.replica_set =
      link.instance ? nullptr : primaries_.follow(link.target);
  std::vector<Destination> ready =
      readyDestinations(link, host_.identity.host, replica_set ? replica_set->chosen() : all);
  entry.served.route.resets_others = replica_set && replica_set->choice().is_confirmed;
  entry.probe_trials =
      reach_.watch(link.service, replica_set ? replica_set->probed() : std::vector<Destination>(),
                   ReachWatch::When::kOnSuspicion);
  entry.trials = reach_.watch(link.service, ready, ReachWatch::When::kOnSuspicion);
  entry.served.route.ready.clear();
  entry.served.route.silent.clear();
  sortByPreference(link, host_.identity.host, ready);
  for (const Destination& one : ready) {
    entry.served.route.ready.push_back(one.address);
    if (one.is_silent) entry.served.route.silent.push_back(one.address);
  }
  const std::string* clients = link.zone.empty() ? nullptr : names_.shown(link.service);
  entry.served.route.zones =
      shareAmongZones(link, ready, parseShownEndpoints(clients != nullptr ? *clients : "[]"));
  entry.served.route.stopped = link.fails_if_stopped && endpoints != nullptr &&
                               stopped_at_[link.target] == names_.revisionOf(link.target) &&
                               !hasEndpoint(link, all);
  entry.served.route_serial = ++serial_;
}

void Links::record(protocol::EventKind kind, const std::string& service, std::string text) {
  protocol::Event event;
  event.kind = kind;
  event.service = service;
  event.text = std::move(text);
  host_.journal.append(std::move(event));
}

void Links::status(const std::string& service,
                   std::function<void(std::vector<protocol::LinkStatus>)> done) {
  std::vector<protocol::LinkStatus> links;
  for (const auto& [port, entry] : entries_) {
    const protocol::Link& link = entry.served.route.link;
    const auto& ready = entry.served.route.ready;
    for (const auto& [user, name] : entry.names) {
      if (!service.empty() && user != service) continue;
      links.push_back({user, name, link.target, port, static_cast<int>(ready.size())});
      links.back().problem = entry.problem.empty() ? forwarder_problem_ : entry.problem;
    }
  }
  if (links.empty()) return done({});
  forwarders_.survey(
      {}, kCountsPatience,
      [links = std::move(links), done = std::move(done)](ForwarderSurvey survey) mutable {
        for (protocol::LinkStatus& link : links) {
          const protocol::LinkCounts& counts = survey.counts[link.local_port];
          link.open = counts.open;
          link.waiting = counts.waiting;
          link.failed = counts.failed;
          link.connected = counts.connected;
          link.crossed = counts.crossed;
          if (link.problem.empty() && !survey.complete)
            link.problem = "the forwarder does not answer";
        }
        done(std::move(links));
      });
}

void Links::connectionsTo(std::vector<std::string> to, std::function<void(ForwarderSurvey)> done) {
  forwarders_.survey(std::move(to), kConnectionsPatience, std::move(done));
}

std::vector<std::string> Links::problems() const {
  std::vector<std::string> found;
  for (const auto& [port, entry] : entries_)
    if (const protocol::Link& link = entry.served.route.link; !entry.problem.empty())
      found.push_back(fmt::format(
          "link {}.{}: {}; end the process that has the port, or {}", link.service, link.name,
          entry.problem,
          link.hasChosenPort()
              ? "edit `local_port` and run 'clusterctl apply'"
              : fmt::format("get another port with 'clusterctl deploy {} VERSION --force'",
                            link.service)));
  if (!forwarder_problem_.empty())
    found.push_back(forwarder_problem_ + "; the shim tries again by itself");
  return found;
}

}  // namespace cctl::shim
