#include "shim/control/ops.h"

#include <malloc.h>
#include <unistd.h>

#include <algorithm>

#include "base/build.h"
#include "base/version.h"
#include "protocol/client_traces.h"
#include "protocol/data_copy.h"
#include "protocol/endpoint_probe.h"
#include "protocol/layer_files.h"
#include "protocol/listeners.h"
#include "protocol/log_files.h"
#include "protocol/recheck.h"
#include "protocol/stored_secrets.h"
#include "protocol/visit.h"
#include "shim/control/backup_requests.h"
#include "shim/control/client_requests.h"
#include "shim/control/cluster_requests.h"
#include "shim/control/container_requests.h"
#include "shim/control/data_requests.h"
#include "shim/control/doctor.h"
#include "shim/control/host_faults.h"
#include "shim/control/instance_requests.h"
#include "shim/control/link_requests.h"
#include "shim/control/old_clients.h"
#include "shim/control/reach.h"
#include "shim/control/record_requests.h"
#include "shim/control/release_requests.h"
#include "shim/control/run_requests.h"
#include "shim/control/secret_requests.h"
#include "shim/control/shared_files.h"
#include "shim/control/streams.h"
#include "shim/discovery/view_text.h"
#include "shim/install/boot_check.h"
#include "shim/install/host_address.h"
#include "shim/install/identity.h"
#include "shim/install/install.h"
#include "shim/install/machine.h"
#include "shim/install/user_unit.h"
#include "shim/os/addresses.h"
#include "shim/os/connections.h"
#include "shim/os/default_user.h"
#include "shim/os/disk_reserve.h"
#include "shim/os/ports.h"
#include "shim/os/proc.h"
#include "shim/os/sandbox.h"
#include "shim/os/users.h"
#include "shim/runs/in_progress.h"
#include "shim/supervise/guests.h"

namespace cctl::shim {
namespace {

using namespace protocol;  // its messages are what this file is about
using Kept = std::shared_ptr<cctl::shim::Request>;

constexpr size_t kLarge = 256u << 10;

}  // namespace

template <typename T>
void Ops::add(std::shared_ptr<Request> (Ops::*handler)(const T&, const Responder&)) {
  router_.add<T>([this, handler](const T& request, const Responder& responder) {
    return (this->*handler)(request, responder);
  });
}

Ops::Ops(Host& host, Supervisor& supervisor, Acceptor& acceptor, Names& names, ShimFacts facts)
    : host_(host),
      supervisor_(supervisor),
      acceptor_(acceptor),
      names_(names),
      facts_(std::move(facts)),
      parts_{host, supervisor},
      hooks_(host.root, host.identity, host.loop, host.journal),
      views_(host.root, host.identity, host.loop, host.journal, names),
      records_(host.root, host.loop),
      monitor_(router_, parts_, names, records_.series()),
      runs_(host),
      reach_(host.loop, std::bind_front(&Ops::onReachChange, this)),
      primaries_(host, names, reach_),
      links_(host, supervisor, names, runs_, reach_, primaries_, records_, facts_.digest),
      ingress_(router_, parts_, names, reach_, primaries_, records_),
      workers_(host.loop),
      restores_(host, supervisor) {
  host.blocked = std::bind_front(&ReachWatch::blocked, &reach_);
  host.registered_endpoints = [&names](const std::string& service) {
    return parseShownEndpoints(std::string(names.registeredList(service)));
  };
  host.endpoints_for_turns = std::bind_front(&MonitorRequests::endpointsForTurns, &monitor_);
  host.faults = [this] { return findHostFaults(host_, links_, views_); };
  host.state.onTouch([this] { onStateChange(); });
  router_.beforeChanges([this](std::string_view op) {
    const bool relieves = op == protocol::opOf<protocol::StopRequest>() ||
                          op == protocol::opOf<protocol::ForgetRequest>();
    drawOnReserve(host_.root, relieves ? RoomFor::kRelief : RoomFor::kRoutine);
  });
  add(&Ops::hello);
  add(&Ops::status);
  add(&Ops::events);
  add(&Ops::doctor);
  add(&Ops::connections);
  add(&Ops::ports);
  add(&Ops::reach);
  add(&Ops::hooks);
  add(&Ops::views);
  add(&Ops::settings);
  add(&Ops::staleViews);
  add(&Ops::acceptor);
  add(&Ops::namesPush);
  add(&Ops::namesPatch);
  add(&Ops::names);
  add(&Ops::shutdown);
  addClusterRequests(router_, parts_);
  addReleaseRequests(router_, parts_);
  addInstanceRequests(router_, parts_, restores_);
  addRunRequests(router_, parts_, runs_, links_);
  addLinkRequests(router_, links_, primaries_);
  addRecordRequests(router_, parts_, records_, links_);
  addClientRequests(router_, parts_);
  addContainerRequests(router_, parts_);
  addSharedFilesRequest(router_, parts_);
  addSecretRequests(router_, parts_);
  addDataRequests(router_, parts_, workers_);
  addBackupRequests(router_, parts_, restores_, workers_);
}

void Ops::resumeAlerts() {
  hooks_.onSettled([this](uint64_t seq) {
    host_.state.data().alerts_settled = seq;
    host_.state.touch();
  });
  hooks_.resume(host_.state.data().alerts_settled);
}

std::string Ops::registryProblem() const {
  if (!acceptor_) return acceptor_.error().message;
  if (const std::string& problem = (*acceptor_)->problem(); !problem.empty()) return problem;
  if (livesOnReserve(host_.root)) return "";
  const std::string full = (*acceptor_)->cannotWrite();
  return full.empty() ? full : full + "; make room on its disk, and it takes part again by itself";
}

Kept Ops::begin(std::string_view payload, const Responder& responder) {
  if (payload.size() >= kLarge) trimAtTurnEnd();
  return router_.begin(payload, responder);
}

Kept Ops::hello(const HelloRequest& request, const Responder& responder) {
  HelloReply reply;
  reply.protocol = kProtocolVersion;
  reply.version = kVersion;
  reply.digest = facts_.digest;
  reply.commit_time = thisBuild().commit_time;
  reply.cluster = host_.identity.cluster;
  reply.host = host_.identity.host;
  reply.root = host_.root;
  reply.advertise = host_.identity.advertise;
  reply.addresses = localAddresses();
  reply.boot_id = bootId();
  if (acceptor_) {
    reply.acceptor = (*acceptor_)->uuid();
    reply.membership = (*acceptor_)->membership();
  }
  reply.registry_problem = registryProblem();
  reply.link_problem = brokenLink(host_.root, facts_.digest);
  reply.boot_hook_problem = bootHookProblem(host_.root, host_.identity);
  reply.logout_risk = logoutRisk(findUserUnit(host_.identity.cluster), host_.identity.host);
  reply.chose_ipv4 = hasChosenIpv4(host_.root);
  reply.features = featuresForClient(request.client, reply.chose_ipv4);
  reply.is_new_machine = isNewMachine(host_.root);
  reply.cluster_release = router_.clusterRelease();
  responder.setClient(request.client);
  reply.watched = monitor_.isWatched();
  reply.pid = ::getpid();
  reply.uid = ::geteuid();
  reply.user = thisUser().name;
  reply.default_user = host_.identity.default_user;
  reply.root_aliases = rootAliases();
  reply.closed_dir = findClosedDir(host_.root);
  reply.basic_problem = sandboxProblems().basic;
  reply.strict_problem = sandboxProblems().strict;
  for (const unsigned uid : loadOperators(host_.root)) reply.operators.push_back(uid);
  reply.now = host_.loop.clock().wall();
  responder.reply(encodeReply(reply));
  return nullptr;
}

void Ops::onReachChange(const std::string& service, bool is_blocked, std::string text) {
  Event event;
  event.kind = is_blocked ? EventKind::kLost : EventKind::kHealthy;
  event.service = service;
  event.text = std::move(text);
  host_.journal.append(std::move(event));
  monitor_.onStateChange();
}

Kept Ops::status(const StatusRequest& request, const Responder& responder) {
  reach_.refresh([=, this] { sendStatus(request, responder); });
  return nullptr;
}

void Ops::sendStatus(const StatusRequest& request, const Responder& responder) {
  std::map<std::string, std::vector<RunInProgress>> runs;
  for (InstanceStatus& status : supervisor_.status(request.service)) {
    const auto [of_service, is_new] = runs.try_emplace(status.service);
    if (is_new) of_service->second = runsInProgress(host_.root, status.service);
    for (const RunInProgress& run : of_service->second)
      if (run.mayUse(status.index)) status.runs.push_back(run.id);
    if (const InstanceRef ref{status.service, status.index};
        status.stateful && !supervisor_.guests().of(ref).empty())
      status.runs = runsOnData(host_.root, ref);
    responder.item(encodeReply(status));
  }
  const HostFigures figures = hostFigures(host_.root);
  HostStatus reply;
  reply.host = host_.identity.host;
  reply.now = host_.loop.clock().wall();
  reply.uptime = figures.uptime;
  reply.load1 = figures.load1;
  reply.cpus = figures.cpus;
  reply.memory_total = figures.memory_total;
  reply.memory_available = figures.memory_available;
  reply.disk_total = figures.disk_total;
  reply.disk_free = figures.disk_free;
  if (request.service.empty()) {
    reply.disks = host_.storage.disks();
    reply.faults = host_.faults();
  }
  reply.net_received = figures.net_received;
  reply.net_sent = figures.net_sent;
  reply.shim_version = kVersion;
  reply.shim_since = facts_.since;
  reply.boot_hook = host_.identity.boot_hook;
  links_.status(request.service, [reply, responder](std::vector<LinkStatus> links) mutable {
    reply.links = std::move(links);
    responder.reply(encodeReply(reply));
  });
}

Kept Ops::events(const EventsRequest& request, const Responder& responder) {
  return beginEvents(host_, request, responder);
}

Kept Ops::doctor(const DoctorRequest&, const Responder& responder) {
  DoctorReply reply = examineHost(host_);
  examineNames(names_, reply);
  reply.listeners = tcpListeners();
  reply.guarded_ports = guardedPorts(host_);
  reply.disks = host_.storage.disks();
  for (const std::string& problem : views_.problems())
    reply.problems.push_back(
        problem + "; fix that: the shim tries again by itself, and at once at clusterctl sync");
  for (const std::string& problem : hooks_.problems())
    reply.problems.push_back(problem + "; fix it: the hook sends no notifications until then");
  for (const std::string& problem : links_.problems()) reply.problems.push_back(problem);
  reply.problems.append_range(host_.faults().shortages);
  if (const std::string problem = ingress_.problem(); !problem.empty())
    reply.problems.push_back("ingress: " + problem);
  reply.registry_problem = registryProblem();
  responder.reply(encodeReply(reply));
  return nullptr;
}

Kept Ops::connections(const ConnectionsRequest& request, const Responder& responder) {
  const auto most = static_cast<size_t>(std::clamp(request.most, 0, kMostConnections));
  const int queued = request.counts_queued ? countQueued(request, supervisor_.running()) : 0;
  const auto send = [most, queued, responder,
                     counts = request.counts_queued](const std::vector<TcpConnection>& found) {
    for (size_t i = 0; i < std::min(most, found.size()); ++i) responder.item(encodeReply(found[i]));
    responder.reply(encodeReply(ConnectionsReply{static_cast<int>(found.size()), queued,
                                                 counts ? countUnanswered(found) : 0}));
  };
  if (request.to.empty()) {
    send(connectionsToServices(request, supervisor_.running()));
    return nullptr;
  }
  links_.connectionsTo(request.to, [=, this](const ForwarderSurvey& survey) {
    // Its connections would pass for health checks, and `retire` would see no client.
    if (!survey.complete) return responder.error({Code::kFailed, "the forwarder does not answer"});
    send(connectionsFromHere(request.to, supervisor_.running(), survey.connections));
  });
  return nullptr;
}

Kept Ops::ports(const PortsRequest& request, const Responder& responder) {
  PortsReply reply;
  supervisor_.releaseSockets();
  for (const int port : request.ports)
    if (!portFree(port, PortTest::kBindable)) reply.taken.push_back(port);
  for (const int port : request.udp)
    if (!portFree(port, PortTest::kUdp)) reply.taken.push_back(port);
  responder.reply(encodeReply(reply));
  return nullptr;
}

Kept Ops::reach(const ReachRequest& request, const Responder& responder) {
  return beginReach(host_.loop, request, responder);
}

Kept Ops::hooks(const HooksRequest& request, const Responder& responder) {
  if (auto replaced = hooks_.replace(request.hooks, request.by); !replaced)
    responder.error(replaced.error());
  else
    responder.reply(encodeReply(Empty{}));
  return nullptr;
}

Kept Ops::views(const ViewsRequest& request, const Responder& responder) {
  if (auto replaced = views_.replace(request.views, request.by); !replaced)
    responder.error(replaced.error());
  else
    responder.reply(encodeReply(Empty{}));
  return nullptr;
}

Kept Ops::settings(const SettingsRequest&, const Responder& responder) {
  responder.reply(encodeReply(
      SettingsReply{hooks_.hooks(), views_.views(), views_.problems(), views_.isBusy()}));
  return nullptr;
}

Kept Ops::staleViews(const StaleViewsRequest& request, const Responder& responder) {
  StaleViewsReply reply = views_.staleOf(request.service);
  if (const ProxyKeeper* proxy = ingress_.proxy()) proxy->addStaleness(request.service, reply);
  responder.reply(encodeReply(reply));
  return nullptr;
}

Kept Ops::acceptor(const AcceptorRequest& request, const Responder& responder) {
  if (!acceptor_) {
    responder.reply(encodeReply(registry::AcceptorStore::refusal(request, registryProblem())));
    return nullptr;
  }
  const bool asks_who = request.act == protocol::AcceptorAct::kIdentity;
  const uint64_t incarnation = asks_who ? supervisor_.incarnationHeardOf() : 0;
  (*acceptor_)->submit(request, [responder, incarnation](AcceptorReply reply) {
    reply.incarnation = incarnation;
    responder.reply(encodeReply(reply));
  });
  if ((*acceptor_)->hasWork()) flushAtTurnEnd();
  return nullptr;
}

// Taking a large request apart needs many times its size for a moment, in pieces between which what
// is kept comes to lie: the allocator gives such pages back only when told to.
void Ops::trimAtTurnEnd() {
  if (std::exchange(trim_due_, true)) return;
  host_.loop.atTurnEnd([this] {
    trim_due_ = false;
    ::malloc_trim(0);
  });
}

// One sync for all that came in this turn.
void Ops::flushAtTurnEnd() {
  if (std::exchange(flush_due_, true)) return;
  host_.loop.atTurnEnd([this] {
    flush_due_ = false;
    (*acceptor_)->flush();
  });
}

Kept Ops::namesPush(const NamesPushRequest& request, const Responder& responder) {
  applyNames(request.services, responder, [this] {
    return encodeReply(NamesReply{names_.generation(), {}});
  });
  return nullptr;
}

Kept Ops::namesPatch(const NamesPatchRequest& request, const Responder& responder) {
  std::vector<NamedService> services;
  NamesPatchReply reply;
  for (const PatchedService& one : request.services) {
    if (auto whole =
            applyPatches(one, names_.revisionOf(one.service), names_.registeredList(one.service)))
      services.push_back(std::move(*whole));
    else
      reply.mismatched.push_back(one.service);
  }
  applyNames(services, responder, [reply] { return encodeReply(reply); });
  return nullptr;
}

void Ops::applyNames(const std::vector<NamedService>& services, const Responder& responder,
                     const std::function<std::string()>& reply) {
  const auto applied = names_.apply(services);
  if (!applied) return responder.error(applied.error());
  names_.whenWritten([this, applied = *applied, responder, reply](const Result<void>& written) {
    for (const std::string& service : applied) {
      Event event;
      event.kind = EventKind::kNames;
      event.service = service;
      event.text = fmt::format("the endpoints of {} are now at revision {}", service,
                               names_.revisionOf(service));
      host_.journal.append(std::move(event));
    }
    if (!written) return responder.error(written.error());
    names_.whenDurable([responder, reply](const Result<void>& durable) {
      durable ? responder.reply(reply()) : responder.error(durable.error());
    });
  });
}

Kept Ops::names(const NamesRequest& request, const Responder& responder) {
  const auto send = [responder, reply = encodeReply(names_.tell(request))](const Result<void>&) {
    responder.reply(reply);
  };
  // The caller will not push a revision that is listed.
  request.revisions ? names_.whenDurable(send) : send({});
  return nullptr;
}

Kept Ops::shutdown(const ShutdownRequest& request, const Responder& responder) {
  Event event;
  event.kind = EventKind::kOrder;
  event.by = request.caller.by;
  event.reason = request.caller.reason;
  event.text = request.stop_services ? "shut down, services too" : "shut down, services live on";
  host_.journal.append(std::move(event));
  responder.reply(encodeReply(Empty{}));
  facts_.shut_down(request);
  return nullptr;
}

}  // namespace cctl::shim
