#include "release/image/docker_login.h"

#include <cstdlib>
#include <nlohmann/json.hpp>

#include "base/base64.h"
#include "base/file.h"
#include "base/json.h"
#include "base/subprocess.h"
#include "model/core/utf8.h"

namespace cctl::release {
namespace {

constexpr char kDockerHub[] = "docker.io";
constexpr char kDockerHubInStore[] = "https://index.docker.io/v1/";
constexpr std::chrono::minutes kLongestUnlock{2};  // a keyring may ask for its password

Json readDockerConfig() {
  const char* dir = std::getenv("DOCKER_CONFIG");
  const char* home = std::getenv("HOME");
  const std::string path = dir != nullptr && *dir != 0
                               ? fmt::format("{}/config.json", dir)
                               : fmt::format("{}/.docker/config.json", home != nullptr ? home : "");
  return readFile(path).and_then(parseJson).value_or(Json::object());
}

}  // namespace

std::string registryOfImage(const std::string& name) {
  const std::string first = name.substr(0, name.find('/'));
  const bool is_host =
      first != name && (first == "localhost" || first.find_first_of(".:") != std::string::npos);
  return is_host && first != "index.docker.io" ? first : kDockerHub;
}

// skopeo itself follows `credHelpers`, which comes before the store.
Result<std::string> storedDockerLogin(const std::string& registry, const CancelToken* cancel) try {
  const Json config = readDockerConfig();
  const std::string store = config.value("credsStore", "");
  if (store.empty() || config.value("credHelpers", Json()).contains(registry)) return "";
  const std::string helper = "docker-credential-" + store;
  CCTL_TRY(const SubprocessResult ran,
           runSubprocess({{helper, "get"}, registry == kDockerHub ? kDockerHubInStore : registry},
                         Deadline::in(kLongestUnlock), cancel));
  if (ran.exit_status != 0 && ran.out.starts_with("credentials not found")) return "";
  if (ran.exit_status != 0)
    return fail(Code::kError, "{} failed: {}", printable(helper),
                printable(ran.err + ran.out, 200));
  const Json login = Json::parse(ran.out);
  const std::string user = login.value("Username", "");
  const std::string secret = login.value("Secret", "");
  if (secret.empty()) return "";
  const bool is_token = user == "<token>";
  Json file;
  Json& entry = file["auths"][registry];
  entry["auth"] = base64Encode(fmt::format("{}:{}", user, is_token ? "" : secret));
  if (is_token) entry["identitytoken"] = secret;
  return dumpJson(file);
} catch (const Json::exception&) {  // its message could quote the secret
  return fail(Code::kError, "Docker's config.json or the answer of its credsStore is invalid");
}

}  // namespace cctl::release
