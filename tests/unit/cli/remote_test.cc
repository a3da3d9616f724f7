// The decisions of a command that runs through a master.
#include <doctest/doctest.h>

#include "cli/app.h"
#include "cli/remote/log_position.h"
#include "cli/remote/master_client.h"
#include "ops/artifacts/admission.h"
#include "ops/artifacts/privilege.h"
#include "serve/api/remote_command.h"

namespace cctl::cli {
namespace {

TEST_CASE("a master's URL needs TLS beyond loopback") {
  CHECK(parseServerUrls("https://a.invalid/x/, http://127.0.0.1:1 http://[::1]:2").value() ==
        std::vector<std::string>{"https://a.invalid/x", "http://127.0.0.1:1", "http://[::1]:2"});
  for (const char* text :
       {"http://a.invalid", "https://a.invalid,http://192.0.2.1", "http://127.0.0.1.invalid",
        "a.invalid:8470", ",", "https://a.invalid/#login=1"})
    CHECK_MESSAGE(!parseServerUrls(text), text);
}

TEST_CASE("a master gets long options, and none that describe the release's source") {
  const auto table = commandTable();
  const auto sent = [&](const std::vector<std::string>& arguments) {
    const ParsedLine line = parseCommandLine(table, arguments).value();
    const serve::CommandCall call{line.words, line.operands, line.options};
    return serve::checkRemoteCommand(call) ? call.text() : "refused";
  };
  CHECK(sent({"-q", "logs", "-fn", "5", "web/0"}) == "clusterctl logs web/0 --lines=5 --follow");
  CHECK(sent({"deploy", "web", "1", "--from", "a", "--exclude", "b", "--force=false",
              "--canary-only"}) == "clusterctl deploy web 1 --canary-only");
  CHECK(sent({"deploy", "web", "1", "--evidence", "a"}) == "refused");
  CHECK(sent({"restart", "web", "--without-quorum"}) == "refused");
}

TEST_CASE("resumed logs repeat no line, and lose none with the same time") {
  for (const std::string line :
       {"web/0: 2026-01-01T10:00:00.000Z O same", "2026-01-01T10:00:00.000Z O same",
        R"({"instance":"web/0","time":"2026-01-01T10:00:00.000Z"})"}) {
    LogPosition position;
    CHECK(!position.resume());
    CHECK(position.isNew(line));
    CHECK(position.isNew(line));
    CHECK(formatTime(position.resume().value()) == "2026-01-01T10:00:00Z");
    CHECK(position.isNew("web/1: 2026-01-01T10:00:00.000Z O same"));
    CHECK(!position.isNew(line));
    CHECK(!position.isNew(line));
    CHECK(position.isNew(line));
  }
}

TEST_CASE("an upload is privileged if the service's user or capabilities control the host") {
  const std::set<std::string> shim_users = {"deploy", "1000"};
  Manifest manifest;
  for (const char* user : {"", "root", "0", "00", "deploy", "1000", "01000"}) {
    manifest.user = user;
    CHECK_MESSAGE(!ops::privilegeOf(manifest, shim_users).empty(), user);
  }
  manifest.user = "web";
  manifest.capabilities = {"net_bind_service"};
  CHECK(ops::privilegeOf(manifest, shim_users).empty());
  manifest.capabilities.emplace_back("setuid");
  CHECK(ops::privilegeOf(manifest, shim_users) == "has the capability setuid");
}

TEST_CASE(
    "an uploaded image is privileged unless its user is a number and it sees nothing of the host") {
  const auto is_privileged = [](const char* user, const ContainerSettings& settings) {
    Manifest manifest;
    manifest.user = user;
    manifest.container = settings;
    return !ops::privilegeOf(manifest, {"deploy", "1000"}).empty();
  };
  for (const char* user : {"", "web", "0", "00:5", "01000:5", "4294967296", "auto:5"})
    CHECK_MESSAGE(is_privileged(user, {}), user);
  for (const char* user : {"auto", "1001", "1001:web"}) CHECK_FALSE(is_privileged(user, {}));
  CHECK(is_privileged("auto", {.host_network = true}));
  CHECK(is_privileged("auto", {.mounts = {{"/srv", "/srv", true}}}));
}

}  // namespace
}  // namespace cctl::cli
