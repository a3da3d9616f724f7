#include "ops/core/host_errors.h"

#include "model/core/node_set.h"

namespace cctl::ops {

Code codeOf(const HostErrors& errors) {
  Code code = errors.begin()->second.code;
  for (const auto& [host, error] : errors) {
    if (error.code == Code::kCancelled) return error.code;
    if (error.code != code) code = Code::kFailed;
  }
  return code == Code::kNoSpace ? Code::kFailed : code;  // not ours
}

HostErrors countAsAway(HostErrors errors) {
  for (auto& [host, error] : errors)
    if (error.code == Code::kTimeout || error.code == Code::kNotFound)
      error.code = Code::kUnreachable;
  return errors;
}

std::string withoutHost(const HostName& host, std::string text) {
  const std::string prefix = host.str() + ": ";
  while (text.starts_with(prefix)) text.erase(0, prefix.size());
  return text;
}

std::string hostErrorsText(const HostErrors& errors) {
  if (errors.size() == 1) {
    const auto& [host, error] = *errors.begin();
    return fmt::format("{}: {}", host, withoutHost(host, error.message));
  }
  std::vector<std::string> names;
  std::string reasons;
  for (const auto& [host, error] : errors) {
    names.push_back(host.str());
    reasons += "\n  " + error.message;
  }
  return fmt::format("{}:{}", foldNodeSet(names), reasons);
}

}  // namespace cctl::ops
