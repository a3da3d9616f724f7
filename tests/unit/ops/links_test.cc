// Links in renderings and plans.
#include "ops/core/links.h"

#include <doctest/doctest.h>

#include "model/config/master_service.h"
#include "ops/core/difference.h"
#include "ops/core/render.h"
#include "ops/masters/bundle_push.h"
#include "protocol/features.h"
#include "sim/ops/process.h"
#include "unit/model/inventory_fixture.h"

namespace cctl::ops::links_test {
namespace {

// The service app, which has the link `db`, and a generation of it with the local port 21500.
struct LinkedApp {
  explicit LinkedApp(const std::string& link = "db", const std::string& db_ports = "{sql: auto}") {
    const std::string head = "place: {hosts: [host1]}\nrun: [/bin/x]\n";
    inventory = fixture::mustLoad(MemoryFiles(
        {{"inv/cluster.yaml", fixture::kCluster + std::string("ports: 21000-21999\n")},
         {"inv/services/db.yaml", head + "service: db\nports: " + db_ports},
         {"inv/services/app.yaml",
          head + "service: app\nenv: {DB: '{{connect.db.host}}:{{connect.db.port}}'}\n" +
              "connect: {db: " + link + "}"}}));
    host.name = HostName("host1");
    host.root = "/r";
    input.inventory = &inventory;
    input.manifest = inventory.findService(ServiceName("app"));
    input.id = {ServiceName("app"), 0};
    input.version = Version("1");
    input.generation = 1;
    input.endpoints = &endpoints;
  }

  protocol::GenerationSpec running() const {
    const std::vector<protocol::Link> known{{"app", "db", "db", "sql", {}, Millis(1), 21500}};
    GenerationRequestInput with_port = input;
    with_port.known_links = &known;
    return renderGeneration(host, with_port).value();
  }
  void publish(const std::string& port) {
    Endpoint& endpoint = endpoints[ServiceName("db")].emplace_back();
    endpoint.address = "10.0.0.1";
    endpoint.ports[port] = 5432;
  }

  Inventory inventory;
  HostConnection host;
  EndpointsByService endpoints;
  GenerationRequestInput input;
};

TEST_CASE("links: new endpoints change nothing that the program sees") {
  LinkedApp app;
  const protocol::GenerationSpec running = app.running();
  CHECK(running.env.at("DB") == "127.0.0.1:21500");
  CHECK(protocol::requiredFeatures(running) == std::vector<std::string>{"connect"});
  CHECK(featuresOf(app.inventory, *app.input.manifest) == std::vector<std::string>{"connect"});

  app.publish("sql");
  CHECK(compareWithToday(app.host, app.input, running).value().empty());
  app.input.facts = running.facts;
  CHECK(differenceOf(running, renderGeneration(app.host, app.input).value()).empty());
}

TEST_CASE("links: a link keeps its local port unless it leads elsewhere") {
  const protocol::GenerationSpec running = LinkedApp().running();
  const auto reasons = [&](const std::string& link) {
    const LinkedApp app(link, "{sql: auto, admin: auto}");
    return compareWithToday(app.host, app.input, running).value().reasons;
  };
  using Reasons = std::vector<std::string>;
  CHECK(reasons("{service: db, port: sql}").empty());
  CHECK(reasons("{service: db, port: sql, wait: 1m}") == Reasons{"links"});
  CHECK(reasons("{service: db, port: admin}") == Reasons{"environment DB", "links"});
}

TEST_CASE("links: a deployed link cannot be rendered once its port is gone") {
  const protocol::GenerationSpec running = LinkedApp().running();
  LinkedApp renamed("db", "{pg: auto}");
  renamed.publish("pg");
  renamed.input.facts = running.facts;
  CHECK(renderGeneration(renamed.host, renamed.input).error().message ==
        "connect.db: no endpoint of db has the port sql");
}

TEST_CASE("links: installed masters of 0.2.0 are not sent a manifest with connect") {
  opsim::World world(4);
  LinkedApp app;
  const opsim::RunOptions options;
  const auto process = opsim::openProcess(world, {app.inventory, {}, options});
  FencedRegisters registers(*process);
  Operation operation{*process, registers, process->events(), nullptr, {}, "deploy"};
  const auto checkWith = [&](const std::string& version) {
    REQUIRE(updateDesired(*process, ServiceName(kMasterService),
                          [&](Desired& masters) { masters.version = version; }));
    return checkMastersUnderstand(operation, *app.input.manifest);
  };
  CHECK(checkWith("0.3.0-0123456789ab"));
  CHECK(checkWith("0.2.0-0123456789ab")
            .error()
            .message.ends_with("would reject its connect; run 'clusterctl serve --install' first"));

  Manifest with_format = *app.input.manifest;
  Manifest unordered = with_format;
  Problems problems;
  REQUIRE(parseYaml("connect: {db: {ordered: false}}", "", unordered.source, problems));
  app.input.manifest = &unordered;
  CHECK_FALSE(checkWith("0.3.0-0123456789ab"));

  with_format.secrets_from = SecretSource{.format = SecretFormat::kYaml};
  app.input.manifest = &with_format;
  CHECK_FALSE(checkWith("0.3.0-0123456789ab"));
  CHECK(checkWith("0.4.0-0123456789ab"));

  Manifest with_account;
  with_account.user = "auto";
  Manifest with_filter;
  with_filter.env["URL"].text = "http://{{host.address | urlhost}}";
  for (const Manifest* newer : {&with_account, &with_filter}) {
    app.input.manifest = newer;
    CHECK_FALSE(checkWith("0.3.0-0123456789ab"));
  }

  Manifest with_image;
  with_image.container.emplace();
  app.input.manifest = &with_image;
  CHECK_FALSE(checkWith("0.3.0-0123456789ab"));
  CHECK(checkWith("0.4.0-0123456789ab"));
}

}  // namespace
}  // namespace cctl::ops::links_test
