// How a person sets the options of an action. The table of commands says which options an action
// has; this one gives each its label.
#pragma once

#include <string_view>
#include <vector>

#include "model/commands/command_row.h"

namespace cctl::serve {

enum class ControlPlace {
  kCommon,  // always shown
  kRare,    // shown on request, or once it is advised
  kNone,    // a button or a field of its own sets the option
};

struct ActionControl {
  std::string_view key;
  std::string_view label{};
  ControlPlace place = ControlPlace::kNone;
  bool waives = false;          // it can turn a refusal into a plan
  std::string_view excludes{};  // the key of another option
  std::string_view value{};     // that the control gives an option that takes one
  std::string_view loss{};      // what the user must accept
  bool needs_choice = false;    // it helps only with one of the options that exclude each other
};

// Null if the option has no row.
const ActionControl* findControl(std::string_view key);
// Those that an action has for a host, or else for a service or an instance. The most harmful
// waivers come last.
std::vector<const ActionControl*> controlsOf(const CommandRow& row, bool is_for_host);

}  // namespace cctl::serve
