#include "ops/artifacts/stage.h"

#include <doctest/doctest.h>

#include "base/digest.h"
#include "ops/artifacts/preflight.h"
#include "ops/artifacts/release_source.h"
#include "protocol/staging.h"
#include "sim/ops/process.h"

namespace cctl::opsim {
namespace {

// A world whose shims answer offers, with a service that may run on any of its three hosts.
struct StagingWorld {
  StagingWorld() {
    world.putService("svc", "{group: everywhere, count: 1}");
    manifest = *world.inventory()->findService(ServiceName("svc"));
    for (auto& [name, fake] : world.hosts)
      fake.answerWith<protocol::OfferRequest>(
          [](FakeHost& host, const protocol::OfferRequest& offer) -> Result<protocol::OfferReply> {
            protocol::OfferReply reply;
            reply.has_release = host.releases.contains({offer.service, offer.version});
            reply.has_spec = host.specs.contains(offer.spec_digest);
            if (!reply.has_release || !reply.has_spec)
              reply.facts = protocol::HostFactsReply{"x86_64", "2.36", offer.fact_names};
            return reply;
          });
  }

  // Stages the release on host1 and on its standbys.
  Outcome stage() {
    requests.clear();
    RunOptions options;
    options.before_effect = [this](Process&, const Effect& effect) {
      requests.push_back(effect.host + " " + effect.op);
    };
    const auto work = [this](ops::Operation& operation) {
      operation.fleet.begin({HostName("host1")}, ops::Need::kPlaced);
      const std::vector placed = {operation.fleet.await(HostName("host1")).value()};
      const ops::Staging staging{release, manifest, spec};
      CHECK(ops::stageRelease(operation, staging, placed).has_value());
      ops::stageOnStandbys(operation, staging, placed, {});
      return Report{};
    };
    return run(world, {"stage", work}, options);
  }

  bool isStagedOn(int host) {
    return world.host(host).releases.contains({"svc", "1"}) &&
           world.host(host).specs.contains(sha256Hex(spec));
  }

  World world;
  ops::ReleaseSource release = World::release("svc", "1");
  Manifest manifest;
  std::string spec = "the spec";
  std::vector<std::string> requests;
};

TEST_CASE_FIXTURE(StagingWorld, "stage: a host gets only the parts that it lacks") {
  using Requests = std::vector<std::string>;
  stage();
  CHECK(requests == Requests{"host1 offer", "host1 push", "host1 spec-put"});
  stage();
  CHECK(requests == Requests{"host1 offer"});
  spec = "another spec";
  stage();
  CHECK(requests == Requests{"host1 offer", "host1 spec-put"});
}

TEST_CASE_FIXTURE(StagingWorld, "stage: a shim that knows no offers gets everything") {
  world.host(1).handlers.clear();
  stage();
  CHECK(isStagedOn(1));
}

TEST_CASE_FIXTURE(StagingWorld, "stage: an unreachable failover host causes only a warning") {
  manifest.failover = FailoverPolicy{};
  world.host(2).cut = true;
  const Outcome staged = stage();
  CHECK(staged.text().contains("spare hosts, for future failovers"));
  CHECK(staged.warned("so it did not get the copy of svc 1 that future failovers need"));
  CHECK_FALSE(isStagedOn(2));
  CHECK(isStagedOn(3));
}

TEST_CASE_FIXTURE(StagingWorld, "stage: a service without a release gets only its spec") {
  Inventory inventory = *world.inventory();
  inventory.services.at(manifest.service).has_release = false;
  release = ops::loadRelease(inventory, manifest.service, Version(kSystemVersion), {}).value();
  manifest.run.front().text = "nginx";
  CHECK(ops::checkProgram(manifest, release.info).has_value());
  stage();
  CHECK(requests == std::vector<std::string>{"host1 offer", "host1 spec-put"});
}

TEST_CASE_FIXTURE(StagingWorld, "stage: a shared path below a link is refused") {
  release.info.files.push_back({"storage", 0, 0, "", "/srv/storage"});
  manifest.shared = {"storage", "storage2/logs"};
  CHECK(ops::checkProgram(manifest, release.info).has_value());
  manifest.shared = {"storage/logs"};
  CHECK_FALSE(ops::checkProgram(manifest, release.info).has_value());
}

}  // namespace
}  // namespace cctl::opsim
