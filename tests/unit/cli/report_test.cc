#include "cli/format/report.h"

#include <doctest/doctest.h>

TEST_CASE("report: a host that is lost in a rollout is named once") {
  using cctl::HostName;
  const auto lost = [](int index) {
    return cctl::ops::InstanceFailure{.id = {cctl::ServiceName("api"), index},
                                      .host = HostName("host2"),
                                      .problem = "no answer",
                                      .unreachable = true};
  };
  CHECK(cctl::cli::leftAloneText({lost(0), lost(1)}, {HostName("host2"), HostName("host3")}) ==
        ", 2 unreachable on host2; skipped: host3");
}
