#include "ops/ports/port_hint.h"

#include <doctest/doctest.h>

#include "unit/model/inventory_fixture.h"

namespace cctl::ops {
namespace {

TEST_CASE("port hints: they follow from the sockets, and have the line to write") {
  struct Row {
    std::string keys;
    std::vector<protocol::ProgramListener> listeners;
    std::string hint;
    std::string address = "10.0.0.1";
  };
  const std::string plain = "run: [bin/web]\nports: ", image = "image: true\nports: ";
  const std::vector<Row> rows = {
      {plain + "{http: auto}", {}, ""},
      {plain + "{http: auto}", {{"::", 20000}, {"127.0.0.1", 9229}}, ""},
      {plain + "{http: auto}", {{"127.0.0.1", 20000}}, "", "127.0.0.1"},
      {plain + "{http: {local: true}}", {{"127.0.0.1", 20000}}, ""},
      {plain + "{http: {socket: true}}", {{"::", 3000}}, ""},
      {plain + "{http: {protocol: udp}}", {{"::", 3000}}, ""},
      {plain + "{http: auto, admin: auto}", {{"::", 20001}}, ""},
      {image + "{http: {inside: 80}}", {{"0.0.0.0", 80}}, ""},
      {image + "{http: {inside: 80, optional: true}}", {{"::", 3000}}, ""},
      {plain + "{http: auto}", {{"::", 3000}}, "on $PORT, or write `ports: {http: {port: 3000}}`"},
      {plain + "{http: auto}", {{"::", 3000}}, "stops before each upgrade"},
      {plain + "{http: auto}", {{"::1", 20000}}, "`local: true`"},
      {plain + "{http: auto}", {{"::1", 20000}}, "on [::]:$PORT", "fd00::1"},
      {plain + "{http: auto, admin: auto}",
       {{"::", 3000}},
       "{{port.http}}, or write `http: {port: 3000}` under"},
      {image + "{http: {inside: 80}}",
       {{"::", 3000}, {"::1", 25}},
       "`ports: {http: {inside: 3000}}`"},
      {image + "{http: {inside: 3000}}", {{"::1", 3000}, {"::", 80}}, "{inside: 80}"},
      {image + "{http: {port: 81, local: true}}",
       {{"::", 3000}},
       "{port: 81, inside: 3000, local: true}"},
      {image + "{http: {inside: 80, local: true}}", {{"127.0.0.1", 80}}, "on 0.0.0.0:$PORT"},
      {image + "{http: {inside: 80}}",
       {{"127.0.0.1", 5000}},
       "5000 instead of 80, and only on loopback"}};
  for (const Row& row : rows) {
    const Inventory inventory =
        fixture::mustLoad(fixture::kCluster, "service: web\nplace: {hosts: [host1]}\n" + row.keys);
    Endpoint endpoint;
    endpoint.address = row.address;
    endpoint.ports = {{"http", 20000}, {"admin", 20001}};
    const std::string hint =
        hintsAtPorts(inventory.services.at(ServiceName("web")), endpoint, row.listeners)["http"];
    INFO(row.keys, ": ", hint);
    CHECK(hint.empty() == row.hint.empty());
    CHECK(hint.contains(row.hint));
  }
}

}  // namespace
}  // namespace cctl::ops
