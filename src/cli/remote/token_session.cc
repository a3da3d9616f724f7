#include "cli/remote/token_session.h"

#include <cstdlib>
#include <nlohmann/json.hpp>

#include "cli/remote/master_client.h"
#include "cli/remote/remote_run.h"
#include "ops/state/api_tokens.h"

namespace cctl::cli {
namespace {

std::string variableOrEmpty(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

Result<std::string> tokenOfEnvironment() {
  std::string token = variableOrEmpty("CLUSTERCTL_TOKEN");
  token.erase(token.find_last_not_of(" \r\n") + 1);
  if (ops::looksLikeApiToken(token)) return token;
  return fail(
      Code::kUsage,
      "CLUSTERCTL_SERVER is set, but CLUSTERCTL_TOKEN is {}; 'clusterctl token add' creates one",
      token.empty() ? "empty" : "not a token");
}

Result<TokenSession> askTokenSession(Context& context) {
  CCTL_TRY(const ServerLogin login, loginOfEnvironment());
  MasterClient masters(login.urls, login.token, context.progress());
  const auto make = [](bool /*again*/) { return http::ClientRequest{"GET", "session"}; };
  const Result<Json> answer = masters.send({.make = make, .cancel = &context.cancel()});
  if (!answer) return fail(answer.error());
  try {
    return TokenSession{.cluster = answer->at("cluster").get<std::string>(),
                        .services = answer->value("services", std::set<std::string>()),
                        .settings = answer->value("settings", false),
                        .name = answer->value("name", ""),
                        .team = answer->value("team", "")};
  } catch (const Json::exception& error) {
    return fail(Code::kError, "the master's answer is invalid: {}", jsonProblem(error));
  }
}

}  // namespace

bool isServerSet() { return !variableOrEmpty("CLUSTERCTL_SERVER").empty(); }

Result<ServerLogin> loginOfEnvironment() {
  ServerLogin login;
  CCTL_TRY(login.urls, parseServerUrls(variableOrEmpty("CLUSTERCTL_SERVER")));
  CCTL_TRY(login.token, tokenOfEnvironment());
  return login;
}

Result<TokenSession> tokenSession(Context& context) {
  Remote* remote = context.remote();
  if (remote != nullptr && remote->session) return *remote->session;
  Result<TokenSession> session = askTokenSession(context);
  if (remote != nullptr && session) remote->session = *session;
  return session;
}

}  // namespace cctl::cli
