// The etcd client against a gateway that gives the answers of several releases of etcd.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "base/file.h"
#include "base/temp_dir.h"
#include "http/server.h"
#include "model/parse/load.h"
#include "ops/etcd/etcd_cluster.h"
#include "ops/masters/bundle.h"

namespace cctl::ops::gateway_test {
namespace {

class Gateway {
 public:
  explicit Gateway(const std::function<http::Response(const http::Request&)>& answer)
      : server_(http::Server::start({}, [answer](const http::Request& request, const CancelToken&) {
                  return answer(request);
                }).value()) {}
  std::string url() const { return fmt::format("http://127.0.0.1:{}", server_->port()); }

 private:
  std::unique_ptr<http::Server> server_;
};

http::Response success() { return {200, {}, R"({"header": {}, "token": "t"})"}; }
http::Response refusal(int status, int code, const std::string& message) {
  return {status, {}, fmt::format(R"({{"code": {}, "message": "etcdserver: {}"}})", code, message)};
}

EtcdOptions optionsFor(std::vector<std::string> endpoints) {
  EtcdOptions options;
  options.settings.endpoints = std::move(endpoints);
  options.settings.prefix = "/demo/";
  options.attempt = options.operation = Millis(120'000);
  return options;
}

TEST_CASE("etcd client: a login works before and after authentication is enabled") {
  std::atomic<bool> enabled = false;
  std::atomic<int> logins = 0;
  const Gateway etcd([&](const http::Request& request) {
    if (request.target == "/v3/auth/authenticate")
      return ++logins, enabled ? success() : refusal(400, 9, "authentication is not enabled");
    const bool has_token = http::findHeader(request.headers, "authorization").has_value();
    return has_token == enabled ? success() : refusal(400, 3, "user name is empty");
  });
  EtcdOptions options = optionsFor({etcd.url()});
  options.settings.user = "app";
  options.password = [] { return "secret"; };
  EtcdClient client(options);
  for (const bool now : {false, false, true, true}) {
    enabled = now;
    CHECK(client.call("/v3/kv/range", Json::object()));
  }
  CHECK(logins == 2);
}

TEST_CASE("etcd client: a busy member is not a full database") {
  std::atomic<int> refusals = 0;
  const Gateway busy([&](const http::Request&) {
    return ++refusals <= 3 ? refusal(429, 8, "too many requests") : success();
  });
  const Gateway healthy([](const http::Request&) { return success(); });
  const Gateway full(
      [](const http::Request&) { return refusal(429, 8, "mvcc: database space exceeded"); });
  bool in_doubt = false;
  CHECK(EtcdClient(optionsFor({busy.url(), healthy.url()})).call("/v3/kv/txn", {}, &in_doubt));
  CHECK(refusals == 1);
  CHECK(EtcdClient(optionsFor({busy.url()})).call("/v3/kv/txn", {}, &in_doubt));
  CHECK_FALSE(in_doubt);
  CHECK(EtcdClient(optionsFor({full.url()})).call("/v3/kv/txn", {}).error().code == Code::kNoSpace);
}

TEST_CASE("etcd client: a missing gateway is named") {
  const Gateway off([](const http::Request&) { return http::Response{404}; });
  const auto reply = EtcdClient(optionsFor({off.url()})).call("/v3/kv/txn", {});
  CHECK(reply.error().message.contains("enable-grpc-gateway"));
}

TEST_CASE("etcd client: a member that shows its status only to root is still examined") {
  std::atomic<bool> has_alarm = false;
  const Gateway etcd([&](const http::Request& request) {
    if (request.target == "/v3/maintenance/alarm" && has_alarm)
      return http::Response{200, {}, R"({"header": {}, "alarms": [{"alarm": "NOSPACE"}]})"};
    return request.target.starts_with("/v3/kv/") ? success() : refusal(403, 7, "permission denied");
  });
  EtcdRegisters registers(optionsFor({etcd.url()}), [](bool) { return uint64_t{1}; });
  const EtcdEndpointReport report = examineEtcd(registers).endpoints.at(0);
  CHECK(report.answers);
  CHECK(report.problem == "");
  CHECK_FALSE(report.status);
  has_alarm = true;
  CHECK(examineEtcd(registers).endpoints.at(0).problem.contains("NOSPACE"));
}

TEST_CASE("etcd client: an installed master logs in with the password of its bundle") {
  const Gateway etcd([](const http::Request& request) {
    const bool is_wrong =
        request.target == "/v3/auth/authenticate" && !request.body.contains("\"sesame\"");
    return is_wrong ? refusal(400, 3, "authentication failed") : success();
  });
  const TempDir directory = TempDir::create("bundle").value();
  const MemoryFiles files(
      {{"here/cluster.yaml",
        fmt::format("cluster: demo\nhosts: {{a: }}\nregistry: {{engine: etcd, endpoints: ['{}'], "
                    "user: app, password: {{command: [sh, -c, 'echo >> asked; echo sesame']}}}}\n",
                    etcd.url())}});
  Inventory inventory = loadInventoryOrError(files, "here").value();
  inventory.directory = directory.path();
  REQUIRE(etcdOptionsOf(inventory, nullptr).password());
  Bundle bundle =
      makeBundle(inventory, {{HostName("a"), {"deploy", "192.0.2.1", 22, "ssh-ed25519 AAAA"}}})
          .value();
  CHECK(readFile(directory.path() + "/asked").value() == "\n");

  const auto logs_in = [&] {
    EtcdOptions options =
        etcdOptionsOf(unpackBundle(bundle, directory.path() + "/there", "/key").value(), nullptr);
    options.password = []() -> Result<std::string> { return fail(Code::kBadInput, "a master"); };
    return EtcdClient(options).call("/v3/kv/range", Json::object()).has_value();
  };
  CHECK(logs_in());
  REQUIRE(bundle.erase("etcd-password") == 1);  // as version 0.2.0 pushes it
  CHECK(logs_in());
  bundle["etcd-password"] = "changed";
  CHECK_FALSE(logs_in());
}

}  // namespace
}  // namespace cctl::ops::gateway_test
