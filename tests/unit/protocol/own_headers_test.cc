// Messages that have their own header contain values of other headers.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "protocol/runs.h"
#include "protocol/watch.h"

namespace cctl::protocol {
namespace {

TEST_CASE("a run request carries its spec and caller, and names a missing field in them") {
  RunRequest request;
  request.id = "pre-1";
  request.spec.service = "web";
  request.spec.env = {{"A", "b"}};
  request.caller = {"alice", "deploy", 7};
  Json json = Json::parse(encodeRequest(request));
  CHECK(json["op"] == "run");
  const auto decoded = decode<RunRequest>(json);
  REQUIRE(decoded);
  CHECK(decoded->spec == request.spec);
  CHECK(decoded->caller == request.caller);
  json["caller"].erase("by");
  CHECK(decode<RunRequest>(json).error().message == "field \"caller\": field \"by\" is missing");
}

TEST_CASE("a watch item survives encoding, and an error reply keeps its code") {
  WatchItem item;
  item.instances.resize(2);
  item.events.resize(1);
  item.removed = {{"web", 1, 2}};
  item.names = {{"web", 9}};
  item.sample = HostSample{0.5, 1, 2, 3, 4};
  const auto decoded = decodeReply<WatchItem>(encodeReply(item));
  REQUIRE(decoded);
  CHECK(encodeReply(*decoded) == encodeReply(item));
  CHECK(decodeReply<WatchItem>(encodeError({Code::kLocked, "x"})).error().code == Code::kLocked);
}

}  // namespace
}  // namespace cctl::protocol
