// What to do here in place of a verb or a key of Docker, Compose, Kamal, kubectl, Nomad or systemd.
#pragma once

#include <span>
#include <string>
#include <string_view>

namespace cctl {

struct Habit {
  std::string_view place;  // the parent command, or the path of a MapReader
  std::string_view words;  // separated by spaces
  std::string_view hint;
};
std::span<const Habit> allHabits();

// `otherwise` if the word is no known habit.
std::string habitHint(std::string_view place, std::string_view word, std::string otherwise);

}  // namespace cctl
