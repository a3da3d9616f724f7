// Resolves `user` in the accounts of an image. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "shim/os/users.h"

namespace cctl::shim {

// `text` is "USER" or "USER:GROUP"; empty means root. A number is always that ID, whatever names
// the image has, and needs no entry.
[[nodiscard]] Result<User> resolveImageUser(const std::string& text, std::string_view passwd,
                                            std::string_view groups);

// What to append to the text of /etc/passwd or /etc/group so that it has this ID; empty if it has.
// The line is NAME:x:ID: and `rest`. A name that is taken gets the ID as a suffix.
std::string missingAccountLine(std::string_view text, const std::string& name, uint32_t id,
                               std::string_view rest);

// The text of /etc/passwd or /etc/group in which the names of the ID `from` have the ID `to`, and
// `group` if it is given. Their lines go to the end, so that `to` keeps its name. ID 0 stays.
std::string withAliases(std::string_view text, uint32_t from, uint32_t to,
                        std::optional<uint32_t> group = std::nullopt);

// The supplementary groups of the image's user that `user: auto` may have. `groups` is /etc/group.
std::vector<gid_t> groupsToInherit(const User& image_user, std::string_view groups);

}  // namespace cctl::shim
