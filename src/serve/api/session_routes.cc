// The routes about the master and the caller, and the event stream.
#include <fcntl.h>
#include <unistd.h>

#include <nlohmann/json.hpp>

#include "base/file.h"
#include "serve/api/handlers.h"
#include "serve/api/settings.h"

namespace cctl::serve {

const char* openApiYaml();  // openapi_text.cc.in

namespace {

constexpr Millis kStreamGap{15};  // changes within it are sent together
constexpr size_t kExecutablePart = 64U << 10U;

Json sessionJson(const Call& call, const Principal& principal) {
  return {{"format", 1},
          {"name", principal.name},
          {"role", ops::tokenRoleName(principal.role)},
          {"services", principal.limits.services},
          {"settings", principal.limits.settings},
          {"team", principal.limits.team},
          {"cluster", call.api.cluster.model().inventory()->cluster}};
}

// Ends when the client leaves, its token is revoked, or it falls too far behind.
void followFeed(const Call& call, const http::BodyWriter& write) {
  ChangeFeed& feed = call.api.feed;
  const auto resumed =
      feed.positionOf(http::findHeader(call.request.headers, "last-event-id").value_or(""));
  uint64_t position = resumed ? *resumed : feed.end();
  if (!write(serverSentEvent("hello", dumpJson({{"resumed", resumed.has_value()}}),
                             feed.idOf(position))))
    return;
  for (Deadline ping = Deadline::in(kPingEvery); call.isStillAuthorized();) {
    const auto changed = feed.next();
    std::optional<std::string> text = feed.readAfter(position);
    if (!text) return;
    if (text->empty() && ping.passed()) text = serverSentEvent("ping", "{}");
    if (!text->empty()) ping = Deadline::in(kPingEvery);
    if (!write(*text) || !pauseFor(kStreamGap, call.gone)) return;
    awaitToken(*changed, ping, call.gone);
  }
}

}  // namespace

Answer getHealth(const Call& call) {
  const MasterView master = call.api.cluster.model().master();
  return jsonResponse({{"format", 1},
                       {"leads", master.leads},
                       {"leader", master.leader},
                       {"term", master.term},
                       {"loaded", master.loaded},
                       {"quorum", master.has_quorum}});
}

Answer getOpenApi(const Call& /*call*/) {
  static const Answer kDocument = []() -> Answer {
    Node root;
    Problems problems;
    if (!parseYaml(openApiYaml(), "openapi.yaml", root, problems))
      return fail(Code::kError, "the embedded OpenAPI document is invalid");
    return jsonResponse(jsonOfYaml(root));
  }();
  return kDocument;
}

// This path leads to the running program even after an upgrade has replaced its file.
Answer getExecutable(const Call& /*call*/) {
  CCTL_TRY(Fd opened, openFile("/proc/self/exe", O_RDONLY));
  http::Response response{200, {{"Content-Type", "application/octet-stream"}}};
  response.stream = [file =
                         std::make_shared<Fd>(std::move(opened))](const http::BodyWriter& write) {
    std::string part(kExecutablePart, '\0');
    for (ssize_t size = 0; (size = ::read(file->get(), part.data(), part.size())) > 0;)
      if (!write({part.data(), static_cast<size_t>(size)})) return;
  };
  return response;
}

Answer getSession(const Call& call) { return jsonResponse(sessionJson(call, call.principal)); }

Answer postSession(const Call& call) {
  const std::optional<std::string> secret = call.api.authenticator.logIn(call.secret);
  if (!secret)
    return errorResponse(401,
                         "the login link is unknown or has been used; log in with a token from "
                         "'clusterctl token add'");
  call.api.audit.noteLogin(call.request.peer);
  Json json = sessionJson(call, {ops::kLoginTokenName, ops::TokenRole::kOperate});
  json["token"] = *secret;
  return jsonResponse(json);
}

Answer deleteSession(const Call& call) {
  call.api.authenticator.logOut(call.secret);
  return http::Response{204};
}

Answer getStream(const Call& call) {
  return eventStreamResponse([call](const http::BodyWriter& write) { followFeed(call, write); });
}

}  // namespace cctl::serve
