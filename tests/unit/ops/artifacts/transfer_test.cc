#include <doctest/doctest.h>

#include <fcntl.h>

#include "base/digest.h"
#include "base/file.h"
#include "base/temp_dir.h"
#include "ops/artifacts/pack_writer.h"
#include "ops/artifacts/throttle.h"

namespace cctl::ops {
namespace {

TEST_CASE("throttle: senders queue behind each other, and idle time is not saved up") {
  ManualClock clock;
  Throttle throttle;
  CHECK(throttle.reserve(1'000'000, clock.steady()) == Millis(0));
  throttle.setRate(1'000);
  CHECK(throttle.reserve(500, clock.steady()) == Millis(0));
  CHECK(throttle.reserve(500, clock.steady()) == Millis(500));
  clock.advance(Millis(200));
  CHECK(throttle.reserve(500, clock.steady()) == Millis(800));
  clock.advance(Millis(60'000));
  CHECK(throttle.reserve(500, clock.steady()) == Millis(0));
  CHECK(throttle.reserve(500, clock.steady()) == Millis(500));
}

TEST_CASE("packs: a large file's base has its path, or its path apart from digits") {
  const auto release_of = [](const std::vector<std::string>& paths) {
    ReleaseInfo release;
    for (const std::string& path : paths)
      release.files.push_back({path, 0444, path == "small" ? 10U : 100'000U, "", ""});
    return release;
  };
  const ReleaseInfo old = release_of({"app-1.9.jar", "part1", "part2", "small"});
  const ReleaseInfo next = release_of({"app-1.10.jar", "new", "part1", "part2", "small"});
  std::vector<std::string> bases;
  for (const PackInput& input : pairWithBases(next, {0, 1, 3, 4}, &old))
    bases.push_back(input.base != nullptr ? input.base->path : "");
  CHECK(bases == std::vector<std::string>{"app-1.9.jar", "", "part2", ""});
}

TEST_CASE("packs: the number of threads does not change the bytes, which an upload resumes") {
  const TempDir dir = TempDir::create("packs").value();
  std::string content;
  for (int i = 0; i < 20'000; ++i) content += std::to_string(i * i);
  REQUIRE(replaceFile(dir.path() + "/file", content, 0644, Sync::kNo));
  const FileEntry file{"file", 0444, content.size(), sha256Hex(content), ""};
  const OpenEntry open = [&](const FileEntry& entry) {
    return openFile(dir.path() + "/" + entry.path, O_RDONLY);
  };
  const auto pack_of = [&](const std::vector<PackInput>& inputs, size_t threads) {
    limitPackThreads(threads);
    const Fd pack = openFile(dir.path() + "/pack", O_WRONLY | O_CREAT | O_TRUNC).value();
    return writePack(pack.get(), inputs, open, open, PackEffort::kFast, nullptr).and_then([&] {
      return readFile(dir.path() + "/pack");
    });
  };
  std::vector<PackInput> inputs;
  for (int i = 0; i < 9; ++i) inputs.push_back({&file, i % 2 == 0 ? &file : nullptr});
  CHECK(pack_of(inputs, 1).value() == pack_of(inputs, 4).value());
  const FileEntry missing{"missing", 0444, 1, "", ""};
  inputs[3].file = &missing;
  CHECK(pack_of(inputs, 4).error().code == Code::kNotFound);
}

}  // namespace
}  // namespace cctl::ops
