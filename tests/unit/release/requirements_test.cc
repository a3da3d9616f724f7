#include "release/requirements.h"

#include <doctest/doctest.h>

namespace cctl::release {
namespace {

ReleaseInfo virtualenv() {
  ReleaseInfo release;
  release.files = {{"serve", 0555, 1, "", ""},
                   {"venv/bin/gunicorn", 0555, 1, "", ""},
                   {"venv/bin/python", 0, 0, "", "python3"},
                   {"venv/bin/python3", 0, 0, "", "/usr/bin/python3"}};
  release.scripts = {{"serve", "/usr/bin/env", "node"},
                     {"venv/bin/gunicorn", "/build/venv/bin/python", ""}};
  return release;
}

// The problems of a host that has these paths, all executable.
std::string unmet(const std::string& program, const std::set<std::string>& paths,
                  bool sets_path = false, const std::string& release_dir = "/opt/app/1") {
  ProbedHost host;
  host.paths = paths;
  host.facts.interpreters = paths;
  std::string problems;
  for (const Requirement& requirement : hostRequirements(virtualenv(), program, sets_path))
    if (!requirement.isMetBy(host, release_dir)) problems += requirement.problem;
  return problems;
}

TEST_CASE("requirements: the target of an absolute link must exist") {
  CHECK(unmet("venv/bin/python", {"/usr/bin/python3"}).empty());
  CHECK(unmet("venv/bin/python", {}).starts_with("venv/bin/python3 links to /usr/bin/python3"));
}

TEST_CASE("requirements: the interpreter of the program is named, and no other") {
  const std::set<std::string> python = {"/usr/bin/python3"};
  for (const char* program : {"venv/bin/gunicorn", "{{release_dir}}/venv/bin/gunicorn"})
    CHECK(unmet(program, python).contains("interpreter /build/venv/bin/python,"));
  CHECK(unmet("venv/bin/gunicorn", python, false, "/build").empty());
  CHECK(unmet("serve", python).contains("interpreter node,"));
  CHECK(unmet("serve", {"/usr/bin/python3", "/usr/local/bin/node"}).empty());
  CHECK(unmet("serve", python, true).empty());
}

TEST_CASE("requirements: a bare program that the release lacks must be in PATH") {
  CHECK(unmet("python3", {"/usr/bin/python3"}).empty());
  CHECK(unmet("nginx", {"/usr/bin/python3"}).starts_with("`run` names nginx"));
  CHECK(unmet("nginx", {"/usr/bin/python3"}, true).empty());
  CHECK_FALSE(isLookedUpInPath(virtualenv(), "serve"));
  CHECK_FALSE(isLookedUpInPath(virtualenv(), "bin/nginx"));
}

}  // namespace
}  // namespace cctl::release
