#include "shim/decide/redaction.h"

#include <algorithm>

#include "model/core/secrets.h"

namespace cctl::shim {
namespace {

constexpr size_t kShortestFragment = 16;  // a shorter match is likely to be ordinary text

// The longest end of `text` with which `secret` begins.
std::string_view cutOffSecret(std::string_view text, std::string_view secret) {
  for (size_t size = std::min(text.size(), secret.size()); size >= kShortestFragment; --size)
    if (text.ends_with(secret.substr(0, size))) return secret.substr(0, size);
  return {};
}

}  // namespace

std::string redact(std::string_view text, const std::vector<std::string>& secrets) {
  std::vector<std::string> values = secrets;
  for (const std::string& secret : secrets)
    for (size_t begin = 0; begin < secret.size();) {
      const size_t end = std::min(secret.find_first_of("\r\n", begin), secret.size());
      if (end - begin >= kShortestSecret && end - begin < secret.size())
        values.push_back(secret.substr(begin, end - begin));
      begin = end + 1;
    }
  for (size_t i = 0, count = values.size(); i < count; ++i)
    if (std::string fragment(cutOffSecret(text, values[i])); !fragment.empty())
      values.push_back(std::move(fragment));
  return hideSecrets(text, values);
}

}  // namespace cctl::shim
