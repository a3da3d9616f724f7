#include "shim/control/ingress_requests.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "model/core/host_paths.h"
#include "model/core/route.h"
#include "shim/control/page_visit.h"
#include "shim/os/sealed_file.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

constexpr char kIngressFileKind[] = "ingress";
constexpr char kListenerFileKind[] = "ingress-listener";

Result<protocol::IngressTable> readIngressTable(const std::string& root) {
  const std::string path = paths::ingressFile(root);
  if (!exists(path)) return protocol::IngressTable();
  CCTL_TRY(const std::string text, readFile(path));
  CCTL_TRY(const Json json,
           unsealText(text, kIngressFileKind, path, protocol::kIngressTableFormat));
  CCTL_TRY(auto table, protocol::decodeReply<protocol::IngressTable>(dumpJson(json)));
  CCTL_CHECK(checkIngressTable(table));
  return table;
}

// Reads the stored listener. A damaged file is ignored, and the next update of the ingress replaces
// it.
protocol::IngressListener readIngressListener(const std::string& root) {
  return readSealed(paths::ingressListenerFile(root), kListenerFileKind)
      .and_then([](const Json& json) {
        return protocol::decodeReply<protocol::IngressListener>(dumpJson(json));
      })
      .value_or(protocol::IngressListener());
}

}  // namespace

Ingress::Ingress(Router& router, const Parts& parts, Names& names, ReachWatch& reach,
                 Primaries& primaries, Records& records)
    : parts_(parts),
      names_(names),
      reach_(reach),
      primaries_(primaries),
      records_(records),
      table_(readIngressTable(parts.host.root)),
      listener_(readIngressListener(parts.host.root)) {
  const auto follow = [this](const std::string& service) {
    if (proxy_) proxy_->onEndpoints(service);
  };
  names.onChange(follow);
  primaries.onChange(follow);
  router.add<protocol::IngressRequest>(
      [this](const protocol::IngressRequest&, const Responder& responder) {
        responder.reply(protocol::encodeReply(status()));
        return KeptRequest();
      });
  router.add<protocol::TrafficRequest>(
      [this](const protocol::TrafficRequest& request, const Responder& responder) {
        const auto send = [request, responder, proxy = proxy_.get()] {
          if (proxy) proxy->renew(request.renewed);
          responder.reply(
              protocol::encodeReply(proxy ? proxy->traffic(request) : protocol::TrafficReply()));
        };
        proxy_&& request.is_fresh ? proxy_->whenCounted(send) : send();
        return KeptRequest();
      });
  router.add<protocol::VisitRequest>([this](const protocol::VisitRequest& request,
                                            const Responder& responder) {
    if (mainPid() == 0) return reject(responder, {Code::kFailed, "the proxy does not run"});
    return beginVisit(parts_.host.loop,
                      paths::join(paths::ingressDir(parts_.host.root), paths::kIngressVisitSocket),
                      request, std::bind_front(&Ingress::onPageAnswer, this), responder);
  });
  router.add<protocol::IngressPutRequest>(
      [this](const protocol::IngressPutRequest& request, const Responder& responder) {
        answer<protocol::Empty>(responder)(put(request));
        return KeptRequest();
      });
}

void Ingress::followInstances() {
  Host& host = parts_.host;
  const bool had_instance =
      std::exchange(has_instance_,
                    std::ranges::any_of(host.state.data().instances, [](const InstanceRecord& one) {
                      return one.ref.service == kIngressService;
                    }));
  if (has_instance_ && !proxy_ && table_)
    proxy_ = std::make_unique<ProxyKeeper>(host, names_, reach_, primaries_, records_, *table_,
                                           listener_, [this] { return mainPid(); });
  if (had_instance && !has_instance_) {
    proxy_.reset();
    (void)removeTree(paths::ingressDir(host.root));  // put() tries again
  }
}

void Ingress::followSoon() {
  if (!follow_.pending())
    follow_ = parts_.host.loop.after(Millis(0), [this] { followInstances(); });
}

std::string Ingress::problem() const {
  if (!table_) return table_.error().message;
  return proxy_ ? proxy_->problem() : "";
}

Result<protocol::Empty> Ingress::put(const protocol::IngressPutRequest& request) {
  const Host& host = parts_.host;
  if (!table_ && table_.error().code == Code::kRefused) return fail(table_.error());
  if (!table_ || *table_ != request.table) {
    if (request.replaces != tableDigest())
      return fail(Code::kConflict, "another command has changed the routes meanwhile");
    CCTL_CHECK(checkIngressTable(request.table));
    CCTL_TRY(const Json json, parseJson(protocol::encodeReply(request.table)));
    CCTL_CHECK(
        replaceFile(paths::ingressFile(host.root),
                    sealText(kIngressFileKind, dumpJson(json), protocol::kIngressTableFormat), 0600,
                    Sync::kYes));
    table_ = request.table;
  }
  const Result<void> stored = storeListener(listenerAfter(request, listener_));
  if (proxy_) proxy_->setTable(*table_, listener_);
  followInstances();
  CCTL_CHECK(stored);
  if (!has_instance_) CCTL_CHECK(removeTree(paths::ingressDir(host.root)));
  CCTL_CHECK(pruneIngressSecrets(host.root, *table_, host.loop.clock().wall()));
  return {};
}

Result<void> Ingress::storeListener(protocol::IngressListener listener) {
  if (listener == listener_) return {};
  const std::string path = paths::ingressListenerFile(parts_.host.root);
  if (const Result<Json> old = readSealed(path, kListenerFileKind);
      !old && old.error().code == Code::kRefused)
    return fail(old.error());
  CCTL_TRY(const Json json, parseJson(protocol::encodeReply(listener)));
  CCTL_CHECK(writeSealed(path, kListenerFileKind, json, Sync::kYes));
  listener_ = std::move(listener);
  return {};
}

void Ingress::onPageAnswer(const std::string& server, protocol::PageAnswer& page) {
  const std::string service = server.substr(0, server.find(':'));
  const std::string address = server.substr(server.find('/') + 1);
  if (proxy_) proxy_->discount(address, page.status);
  const std::string* shown = names_.shown(service);
  if (shown == nullptr) return;
  for (const Endpoint& one : parseShownEndpoints(*shown))
    for (const auto& [name, port] : one.ports)
      if (address == fmt::format("{}:{}", one.address, port)) {
        page.service = service;
        page.index = one.instance.index;
        page.host = one.host.str();
      }
}

protocol::IngressStatus Ingress::status() const {
  return {.table = tableDigest(),
          .secrets = ingressSecretsOn(parts_.host.root),
          .has_proxy = has_instance_,
          .busy = proxy_ && proxy_->isBusy(),
          .problem = problem(),
          .format = protocol::kIngressTableFormat,
          .http2 = listener_.http2,
          .has_default_certificate = !listener_.default_certificate.empty(),
          .flaws = proxy_ ? proxy_->flaws() : std::map<std::string, std::string>()};
}

std::string Ingress::tableDigest() const { return table_ ? protocol::digestOfTable(*table_) : ""; }

// The PID of HAProxy's main process. A proxy that is stopping has closed its socket.
int Ingress::mainPid() const {
  for (const protocol::InstanceStatus& one : parts_.supervisor.status(kIngressService, false))
    if (one.pid > 0 && one.state != protocol::InstanceState::kStopping) return one.pid;
  return 0;
}

}  // namespace cctl::shim
