// What an operator can do about a problem, a refusal or a warning.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace cctl::ops {

enum class Aim {
  kInspect,
  kRepair,
  kFinish,  // leads to the result that the interrupted command wanted
  kUndo,    // leads to the state before that command
  kGiveUpData,
};

struct NextStep {
  std::string label;    // what it achieves, as an imperative such as "Roll back"
  std::string command;  // empty: `do_first` is the whole remedy, which only `doctor` gives
  std::string path{};   // of the same action below /api/v1/; empty: the API has none
  std::map<std::string, std::string> parameters{};
  Aim aim = Aim::kRepair;
  std::string do_first{};  // what the command needs, such as an edit of the inventory
  std::string loss{};      // what it gives up
  std::string needs{};     // what its reader lacks to run it, such as "SSH access"
  std::string only_if{};   // a suspicion for the reader to confirm, before trying again
  bool operator==(const NextStep&) const = default;
};
using Remedies = std::vector<NextStep>;  // the safest comes first

inline NextStep commandStep(std::string label, const std::string& arguments,
                            Aim aim = Aim::kRepair) {
  return {.label = std::move(label), .command = "clusterctl " + arguments, .aim = aim};
}

}  // namespace cctl::ops
