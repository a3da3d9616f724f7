#include "shim/launch/sandbox_plan.h"

#include <doctest/doctest.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "shim/decide/shared_budget.h"

namespace cctl::shim {
namespace {

// One line for each mount: its source, its base, and the names that are created below that.
std::vector<std::string> mountsOfSandbox(const protocol::GenerationSpec& spec,
                                         const std::string& root,
                                         const std::string& core_dir = "") {
  const SandboxPlan plan =
      planSandbox(spec, {root, root, {{"/tmp", root + "/tmp/7/tmp"}}, {}, core_dir}).value();
  std::vector<std::string> lines;
  for (const SandboxMount& one : plan.mounts)
    lines.push_back(fmt::format("{}>{}[{}]{}", one.source, one.base, fmt::join(one.below, " "),
                                one.read_only ? " ro" : ""));
  return lines;
}

}  // namespace

TEST_CASE("sandbox: ROOT stays in view below a directory that is replaced") {
  protocol::GenerationSpec spec;
  spec.service = "web";
  spec.sandbox = Sandbox::kBasic;
  CHECK(mountsOfSandbox(spec, "/tmp/a/b") ==
        std::vector<std::string>{"/tmp/a/b/tmp/7/tmp>/tmp[]", "/tmp/a/b>/tmp[a b]"});
  spec.sandbox = Sandbox::kStrict;
  const std::vector<std::string> strict = mountsOfSandbox(spec, "/home/ops/c");
  CHECK(std::ranges::contains(strict, "/home/ops/c>/home[ops c] ro"));
  CHECK(std::ranges::contains(strict, "/home/ops/c/services/web>/home/ops/c/services[web]"));
}

TEST_CASE("sandbox: the kernel can write a core where core_pattern says") {
  protocol::GenerationSpec spec;
  spec.sandbox = Sandbox::kBasic;
  CHECK(mountsOfSandbox(spec, "/opt/c", "/tmp/cores").back() == ">/tmp[cores]");
  CHECK(mountsOfSandbox(spec, "/opt/c", "/var/crash").size() == 1);
  spec.sandbox = Sandbox::kStrict;
  CHECK(mountsOfSandbox(spec, "/opt/c", "/var/crash").back() == "/var/crash>/var/crash[]");
  CHECK(pathOutsideSandbox({{"/tmp", "/own"}}, "/tmp/cores") == "/own/cores");
  CHECK(pathOutsideSandbox({{"/tmp", "/own"}}, "/tmpfiles").empty());
}

TEST_CASE("budget: the last tenth is for services that hold less than a tenth") {
  CHECK_FALSE(findShortage({{"leaky", 89}}, "leaky", 100));
  CHECK(findShortage({{"leaky", 90}}, "leaky", 100));
  CHECK_FALSE(findShortage({{"leaky", 90}, {"web", 9}}, "web", 100));
  CHECK(findShortage({{"leaky", 80}, {"web", 10}}, "web", 100).value().largest_user == "leaky");
  CHECK(findShortage({{"leaky", 91}, {"web", 9}}, "new", 100).value().held == 91);
}

}  // namespace cctl::shim
