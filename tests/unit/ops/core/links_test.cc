// Links in renderings and plans.
#include "ops/core/links.h"

#include <doctest/doctest.h>

#include "ops/core/difference.h"
#include "ops/core/render.h"
#include "sim/ops/process.h"
#include "unit/model/inventory_fixture.h"

namespace cctl::ops::links_test {
namespace {

// The service app, which has the link `db`, and a generation of it with the local port 21500.
struct LinkedApp {
  explicit LinkedApp(const std::string& link = "db", const std::string& db_ports = "{sql: auto}",
                     const std::string& more = "") {
    const std::string head = "place: {hosts: [host1]}\nrun: [/bin/x]\n";
    inventory = fixture::mustLoad(MemoryFiles(
        {{"inv/cluster.yaml", fixture::kCluster + std::string("ports: 21000-21999\n")},
         {"inv/services/db.yaml", head + "service: db\nports: " + db_ports},
         {"inv/services/app.yaml",
          head + more + "service: app\nenv: {DB: '{{connect.db.host}}:{{connect.db.port}}'}\n" +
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

}  // namespace
}  // namespace cctl::ops::links_test
