#include "model/core/escape_sequences.h"

#include <doctest/doctest.h>

namespace cctl {

TEST_CASE("escape sequences: colors, links and a sequence that is cut off are removed") {
  CHECK(withoutEscapeSequences("\x1b[1;31mFATAL\x1b[0m [db] \x1b(Bdown\x1b[K") ==
        "FATAL [db] down");
  CHECK(withoutEscapeSequences("\x1b]8;;http://a\x1b\\see\x1b]8;;\a it") == "see it");
  CHECK(withoutEscapeSequences("größe\x1b[38;5") == "größe");
  CHECK(withoutEscapeSequences("a\x1b") == "a");
}

}  // namespace cctl
