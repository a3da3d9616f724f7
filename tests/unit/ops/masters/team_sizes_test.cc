// The memory that a team's service can take while its rollouts are unfinished.
#include <doctest/doctest.h>

#include "ops/teams/team_record.h"

namespace cctl::ops::team_sizes_test {
namespace {

TEST_CASE("a mix of specs takes the largest size that each instance can have") {
  const TeamSizes deployed = withTeamSize({}, {4, 10});
  CHECK(peakOfTeamSizes(deployed) == 40);
  CHECK(withTeamSize(deployed, {3, 10}) == deployed);
  CHECK(withTeamSize(deployed, {0, 99}) == deployed);
  CHECK(withTeamSize(deployed, {4, 20}) == TeamSizes{{4, 20}});
  const TeamSizes mixed = withTeamSize(deployed, {1, 30});
  CHECK(peakOfTeamSizes(mixed) == 30 + 10 + 10 + 10);
  CHECK(peakOfTeamSizes(withTeamSize(mixed, {2, 20})) == 30 + 20 + 10 + 10);
}

}  // namespace
}  // namespace cctl::ops::team_sizes_test
