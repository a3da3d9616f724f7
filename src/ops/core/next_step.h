// What an operator can do about a problem, a refusal or a warning.
#pragma once

#include <map>
#include <string>

namespace cctl::ops {

struct NextStep {
  std::string label;
  std::string command;
  std::string path{};  // of the same action below /api/v1/; empty: the API has none
  std::map<std::string, std::string> parameters{};
};

inline NextStep commandStep(std::string label, const std::string& arguments) {
  return {std::move(label), "clusterctl " + arguments};
}

}  // namespace cctl::ops
