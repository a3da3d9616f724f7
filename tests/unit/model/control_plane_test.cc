// The keys of cluster.yaml for masters, their alerts and etcd.
#include <doctest/doctest.h>

#include "inventory_fixture.h"
#include "marked_problem.h"
#include "model/render/secret_uses.h"
#include "model/render/webhooks.h"

namespace cctl::control_plane_test {
namespace {

using namespace std::chrono_literals;
using Words = std::vector<std::string>;

Inventory clusterWith(const std::string& lines) {
  return fixture::mustLoad(fixture::kCluster + lines);
}

TEST_CASE("control plane: a wrong value is one error at its line and column") {
  const std::string etcd = "registry: {engine: etcd, endpoints: ['https://a:2379'], ";
  const std::string alert = "alerts: [{on: [disk], ";
  const std::pair<std::string, const char*> cases[] = {
      {"serve: {hosts: [^host9]}", "serve.hosts: there is no host \"host9\""},
      {"serve: {hosts: [host1, ^host1]}", "serve.hosts: host1 is named twice"},
      {"serve: {hosts: ^[]}", "serve.hosts: the list is empty"},
      {"serve: {down_after: ^10ms}", "serve.down_after: 10ms is not between"},
      {"serve: {listen: ^8470}", "is not an IP address and a port"},
      {"serve: {listen: ^'::1:8470'}", "is not an IP address and a port"},
      {"serve: {listen: ^'127.0.0.1:70000'}", "is not an IP address and a port"},
      {"serve: {tls: ^{cert: a}}", "serve.tls.key is missing"},
      {"serve: {tls: {cert: ^'', key: b}}", "serve.tls.cert: not a path"},
      {"serve: {behind_proxy: ^nginx}", "is not one of true, false"},
      {"serve: {allowed_hosts: [^'https://a']}", "is not a host name"},
      {"registry: {engine: ^consul}", "is not one of builtin, etcd"},
      {"registry: ^{engine: etcd}", "registry.endpoints is missing"},
      {"registry: ^{hosts: host1, prefix: /a}", "registry.endpoints is missing"},
      {"registry: {engine: etcd, endpoints: ^[]}", "the list is empty"},
      {"registry: {engine: etcd, endpoints: [^'a:2379']}", "expected a URL"},
      {"registry: {engine: etcd, endpoints: [^'http://a/v3']}", "expected a URL"},
      {"registry: {engine: etcd, endpoints: [^'http://u:p@a']}", "expected a URL"},
      {"registry: {engine: etcd, endpoints: [^'http://a'], tls: {ca: c}}", "does not use TLS"},
      {etcd + "prefix: ^'a b'}", "is not a key prefix"},
      {etcd + "tls: ^{key: k}}", "registry.tls.cert is missing"},
      {etcd + "user: ^u}", "must be set together"},
      {etcd + "user: u, password: ^hunter22}", "registry.password: expected exactly one source"},
      {"alerts: [{on: [^host-dwn], exec: [/a]}]", "did you mean \"host-down\"?"},
      {"alerts: [{on: [crash, ^cpu], host_exec: [/a]}]", "only a master detects cpu"},
      {alert + "exec: ^[page]}]", "alerts.exec: the program is not an absolute path"},
      {alert + "webhook: ^example.com/hook}]", "is not an http:// or https:// URL"},
      {alert + "webhook: ^'https://a:b/'}]", "is not an http:// or https:// URL"},
      {alert + "webhook: ^'https://[a]/'}]", "is not an http:// or https:// URL"},
      {alert + "webhook: ^'{{secret.hook}}'}]", "hook"},
      {alert + "webhook: ^{ca: a}}]", "alerts.webhook.url is missing"},
      {alert + "webhook: {url: ^'http://a', ca: a}}]", "the URL does not use TLS"},
      {alert + "webhook: {routing_key: ^''}}]", "routing_key: the value is empty"},
      {"alerts: [{on: ^[heartbeat, crash], exec: [/a]}]", "cannot be combined"},
      {"alerts: [{on: [heartbeat], email: ^a@b}]", "every minute"},
      {"alerts: [{on: [heartbeat], webhook: ^{routing_key: k}}]", "every minute"},
      {"alerts: [{on: [heartbeat], webhook: ^'http://a/api/v2/alerts'}]", "every minute"},
      {"alerts: [{on: [heartbeat], webhook: ^'https://hooks.slack.com/x'}]", "every minute"},
      {"alerts: [{on: [^heartbeat], host_exec: [/a]}]", "only a master detects heartbeat"},
      {alert + "email: ^{from: a@b}}]", "alerts.email.to is missing"},
      {alert + "email: ^-oQ}]", "is not a mail address"},
      {alert + "email: {to: a@b, from: ^\"a\\nBcc: b\"}}]", "is not a mail address"},
      {alert + "email: {to: a@b, sendmail: ^msmtp}}]", "not an absolute path"},
      {alert + "exec: [/a], thresholds: {disk: ^0.9}}]", "is not a percentage"},
      {alert + "exec: [/a], thresholds: {disk: {above: ^100%}}}]", "is not a percentage"},
      {alert + "exec: [/a], thresholds: {disk: {for: ^5}}}]", "alerts.thresholds.disk.for"},
      {alert + "exec: [/a], thresholds: {cpu: ^80%}}]", "the event is not listed in `on`"},
  };
  for (const auto& one : cases)
    fixture::checkMarkedProblem(fixture::kCluster + one.first, "", one.second);
}

TEST_CASE("control plane: serve") {
  const ServeSettings defaults = clusterWith("registry: {hosts: host4}").serve;
  CHECK(defaults.hosts == std::vector{HostName("host4")});
  CHECK(defaults.down_after == 3s);
  CHECK(defaults.listen.text() == "127.0.0.1:8470");
  CHECK(defaults.listen.isLoopback());

  const ServeSettings serve = clusterWith(R"(
serve: {hosts: 'host[1-2]', down_after: 5s, listen: '[::]:443', behind_proxy: true,
        tls: {cert: tls/cert.pem, key: /etc/key.pem}, allowed_hosts: [Ops.Example.com]}
)")
                                  .serve;
  CHECK(serve.hosts.size() == 2);
  CHECK(serve.down_after == 5s);
  CHECK(serve.listen.text() == "[::]:443");
  CHECK(!serve.listen.isLoopback());
  CHECK(serve.behind_proxy);
  CHECK(serve.tls.value().cert == "inv/tls/cert.pem");
  CHECK(serve.tls.value().key == "/etc/key.pem");
  CHECK(serve.allowed_hosts == Words{"ops.example.com"});
}

TEST_CASE("control plane: etcd") {
  CHECK(!clusterWith("").etcd);
  const Inventory inventory = clusterWith(R"(
registry: {engine: etcd, endpoints: ['https://a:2379/', 'https://[::1]:2379'],
           tls: {ca: ca.pem}, user: u, password: {env: ETCD}}
)");
  CHECK(inventory.registry_engine == RegistryEngine::kEtcd);
  CHECK(inventory.registry_hosts.size() == 3);
  const EtcdSettings& etcd = inventory.etcd.value();
  CHECK(etcd.endpoints == Words{"https://a:2379", "https://[::1]:2379"});
  CHECK(etcd.prefix == "/clusterctl/demo/");
  CHECK(etcd.ca_file == "inv/ca.pem");
  CHECK(etcd.user == "u");
  CHECK(etcd.password.value().text() == "environment variable ETCD");

  const Inventory migrating =
      clusterWith("registry: {hosts: host1, endpoints: 'http://a', prefix: /team}");
  CHECK(migrating.registry_engine == RegistryEngine::kBuiltin);
  CHECK(migrating.etcd.value().prefix == "/team/");
}

TEST_CASE("control plane: each target of an entry becomes one alert") {
  const Inventory inventory = clusterWith(R"(
secrets: {hook: {env: HOOK}, other: {env: OTHER}}
alerts:
  - {on: [crash], host_exec: [/a], exec: [/b]}
  - on: [host-down, disk, cpu]
    thresholds: {disk: {above: 80%, for: 1m}}
    webhook: {url: '{{secret.hook}}', ca: ca.pem}
    email: [a@example.com, root]
)");
  CHECK(inventory.alerts.size() == 1);
  REQUIRE(inventory.leader_alerts.size() == 3);
  CHECK(std::get<ExecTarget>(inventory.leader_alerts[0].target).argv == Words{"/b"});
  CHECK(std::get<EmailTarget>(inventory.leader_alerts[2].target).to ==
        Words{"a@example.com", "root"});
  const LeaderAlert& alert = inventory.leader_alerts[1];
  CHECK(alert.on == std::set{LeaderEvent::kHostDown, LeaderEvent::kDisk, LeaderEvent::kCpu});
  CHECK(alert.thresholds.size() == 2);
  CHECK(alert.thresholds.at(LeaderEvent::kDisk) == AlertThreshold{80, 1min});
  CHECK(alert.thresholds.at(LeaderEvent::kCpu) == AlertThreshold{90, 5min});

  const auto& webhook = std::get<WebhookTarget>(alert.target);
  CHECK(webhook.ca_file == "inv/ca.pem");
  CHECK(neededAlertSecrets(inventory).size() == 1);
  CHECK(renderWebhook(webhook, {{"hook", "https://a/b?c=d&e"}}).value().url == "https://a/b?c=d&e");
  CHECK(!renderWebhook(webhook, {}));
  const auto wrong = renderWebhook(webhook, {{"hook", "hunter22"}});
  REQUIRE(!wrong);
  CHECK(!wrong.error().message.contains("hunter22"));
}

TEST_CASE("control plane: pagers, credentials and heartbeats name their secret") {
  for (const std::string rule : {"on: [problem], webhook: {routing_key: '{{secret.key}}'}",
                                 "on: [problem], webhook: 'https://ops:{{secret.key}}@a.test/'",
                                 "on: [heartbeat], webhook: 'https://a.test/{{secret.key}}'"}) {
    const Inventory inventory =
        clusterWith("secrets: {key: {env: KEY}}\nalerts: [{" + rule + "}]\n");
    CHECK(neededAlertSecrets(inventory).size() == 1);
  }
}

TEST_CASE("control plane: only the credentials before the host leave a webhook's URL") {
  const Webhook split = splitWebhookUrl("https://ops:p%2Fw@d@am.test/x/api/v2/alerts?a=@");
  CHECK(split.url == "https://am.test/x/api/v2/alerts?a=@");
  CHECK(split.credentials == "ops:p/w@d");
  CHECK(split.kind() == WebhookKind::kAlertmanager);
  CHECK(splitWebhookUrl("https://token@a.test").credentials == "token:");
  CHECK(splitWebhookUrl("https://a.test/@ops").credentials.empty());
}

}  // namespace
}  // namespace cctl::control_plane_test
