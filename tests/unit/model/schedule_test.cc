#include "model/core/schedule.h"

#include <doctest/doctest.h>

namespace cctl {

TEST_CASE("schedule: those that release 0.2.0 rejects are recognized") {
  for (const char* text : {"*/60 * * * *", "0 */24 * * *", "0 0 30 2 *", "0 0 * * 5#2", " @daily"})
    CHECK_MESSAGE(isCronNewerThan020(text), text);
  for (const char* text : {"*/59 * * * *", "*/30 0 */23 * * *", "30 2 * * sat-sun", "@daily"})
    CHECK_FALSE_MESSAGE(isCronNewerThan020(text), text);
}

}  // namespace cctl
