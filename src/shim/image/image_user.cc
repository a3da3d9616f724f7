#include "shim/image/image_user.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "base/split.h"
#include "model/core/container.h"
#include "model/core/utf8.h"

namespace cctl::shim {
namespace {

// NAME:PASSWORD:ID:…, padded to the seven fields of passwd(5).
using AccountFields = std::vector<std::string_view>;

std::vector<AccountFields> accountsIn(std::string_view text) {
  std::vector<AccountFields> accounts;
  for (const std::string_view line : splitAt(text, "\n")) {
    AccountFields fields = splitAt(line, ":");
    fields.resize(7);
    if (parseAccountId(fields[2])) accounts.push_back(std::move(fields));
  }
  return accounts;
}

Result<AccountFields> findAccount(std::string_view text, std::string_view name, const char* kind) {
  const std::optional<uint32_t> id = parseAccountId(name);
  for (const AccountFields& fields : accountsIn(text))
    if (id ? parseAccountId(fields[2]) == id : fields[0] == name) return fields;
  if (id || name == "root") return AccountFields{name, "", id ? name : "0", "0", "", "/", ""};
  return fail(Code::kFailed, "the image has no {} \"{}\"; set `user` to another, or to a number",
              kind, printable(name));
}

}  // namespace

Result<User> resolveImageUser(const std::string& text, std::string_view passwd,
                              std::string_view groups) {
  const std::vector<std::string_view> names = splitAt(text, ":");
  CCTL_TRY(const AccountFields entry,
           findAccount(passwd, names[0].empty() ? "0" : names[0], "user"));
  User user{*parseAccountId(entry[2]),
            parseAccountId(entry[3]).value_or(0),
            std::string(entry[0]),
            std::string(entry[5]),
            {}};
  if (names.size() > 1 && !names[1].empty()) {
    CCTL_TRY(const AccountFields group, findAccount(groups, names[1], "group"));
    user.gid = *parseAccountId(group[2]);
  } else {
    for (const AccountFields& group : accountsIn(groups))
      if (std::ranges::count(splitAt(group[3], ","), entry[0]) > 0)
        user.groups.push_back(*parseAccountId(group[2]));
  }
  if (std::ranges::count(user.groups, user.gid) == 0) user.groups.push_back(user.gid);
  return user;
}

std::string missingAccountLine(std::string_view text, const std::string& name, uint32_t id,
                               std::string_view rest) {
  std::string unique = name;
  for (const AccountFields& fields : accountsIn(text)) {
    if (parseAccountId(fields[2]) == id) return "";
    if (fields[0] == name) unique = fmt::format("{}-{}", name, id);
  }
  return fmt::format("{}{}:x:{}:{}\n", text.empty() || text.ends_with('\n') ? "" : "\n", unique, id,
                     rest);
}

std::string withAliases(std::string_view text, uint32_t from, uint32_t to,
                        std::optional<uint32_t> group) {
  const std::string id = std::to_string(to), group_id = std::to_string(group.value_or(0));
  std::string others, aliases;
  for (const std::string_view line : splitAt(text, "\n")) {
    AccountFields fields = splitAt(line, ":");
    const bool is_alias = fields.size() > 2 && parseAccountId(fields[2]) == from;
    if (is_alias) fields[2] = id;
    if (is_alias && group && fields.size() > 3) fields[3] = group_id;
    if (!line.empty()) (is_alias ? aliases : others) += fmt::format("{}\n", fmt::join(fields, ":"));
  }
  return from == 0 || aliases.empty() ? std::string(text) : others + aliases;
}

std::vector<gid_t> groupsToInherit(const User& image_user, std::string_view groups) {
  std::vector<gid_t> ids = image_user.groups;
  std::erase_if(ids, [&](gid_t id) { return id == 0 || id == image_user.gid; });
  // Skip a line whose name is a number. runc also looks a number up as a name, so "2000:x:0:" would
  // turn 2000 into 0.
  for (const std::string_view line : splitAt(groups, "\n")) {
    AccountFields fields = splitAt(line, ":");
    fields.resize(3);
    const auto first =
        std::ranges::find_if(fields[0], [](unsigned char c) { return c > ' ' && c < 0x7F; });
    const std::optional<uint32_t> named = parseAccountId(std::string_view(first, fields[0].end()));
    if (named && named != parseAccountId(fields[2])) std::erase(ids, *named);
  }
  return ids;
}

}  // namespace cctl::shim
