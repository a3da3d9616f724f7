// Makes the commands that clusterctl recommends act on the cluster that the user has chosen.
#pragma once

#include <string>
#include "base/json.h"

namespace cctl::cli {

// Where a command's results can have advice. Warnings and errors can have it anywhere.
enum class AdviceIn {
  kAnything,
  kQuotes,   // they also show commands that have been run
  kNothing,  // they are data, such as logs or a rendered config
};
AdviceIn adviceInResultsOf(const std::string& command);

class Advice {
 public:
  Advice() = default;
  // `inventory` is the value of -i.
  explicit Advice(const std::string& inventory);

  // Adds -i to each `clusterctl COMMAND`, unless that is the default. Double quotes mark a command
  // that somebody has run, which stays as it is. With CLUSTERCTL_SERVER, it marks the quoted
  // commands that need SSH.
  std::string in(std::string text, AdviceIn where = AdviceIn::kAnything) const;
  Json inJson(Json json, bool is_next_step = false) const;

 private:
  std::string option_;
  bool uses_token_ = false;
};

}  // namespace cctl::cli
