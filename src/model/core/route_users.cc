#include "model/core/route_users.h"

#include <vector>

#include "base/byte_order_mark.h"
#include "base/split.h"
#include "model/core/route.h"

namespace cctl {
namespace {

constexpr size_t kLargestUserList = 64u << 10;

// HAProxy hashes the password of each request, and serves nobody else meanwhile. So bcrypt's cost
// is limited, and SHA-crypt must have its default rounds.
bool isUsableHash(std::string_view hash) {
  const std::vector<std::string_view> parts = splitAt(hash, "$");
  if (parts.size() != 4 || !parts[0].empty() || !isAlphanumericOr("$./", hash)) return false;
  const std::string_view method = parts[1], setting = parts[2];
  if (method == "2a" || method == "2b" || method == "2y")
    return setting.size() == 2 && ((setting >= "04" && setting <= "09") || setting == "10") &&
           parts[3].size() == 53;
  return setting.size() >= 8 && setting.size() <= 16 &&
         ((method == "5" && parts[3].size() == 43) || (method == "6" && parts[3].size() == 86));
}

}  // namespace

Result<RouteUsers> parseRouteUsers(std::string_view text) {
  if (text.size() > kLargestUserList)
    return fail(Code::kBadInput, "it has more than {} bytes", kLargestUserList);
  text = withoutByteOrderMark(text);
  RouteUsers users;
  int number = 0;
  for (std::string_view line : splitAt(text, "\n")) {
    ++number;
    line = line.substr(0, line.find_last_not_of(" \t\r") + 1);
    if (line.empty() || line.starts_with('#')) continue;
    const std::vector<std::string_view> parts = splitAt(line, ":");
    if (parts.size() != 2 || !isAlphanumericOr("._@+-", parts[0]))
      return fail(Code::kBadInput,
                  "line {} is not NAME:HASH, with a name of letters, digits and \"._@+-\"", number);
    if (!isUsableHash(parts[1]))
      return fail(Code::kBadInput,
                  "line {} needs a hash from 'htpasswd -nB NAME' (with a cost of at most 10) or "
                  "from 'openssl passwd -6'",
                  number);
    if (!users.emplace(parts[0], parts[1]).second)
      return fail(Code::kBadInput, "line {} repeats a name", number);
  }
  if (users.empty()) return fail(Code::kBadInput, "it has no user");
  return users;
}

}  // namespace cctl
