// The tags of a template: its syntax, apart from what the names mean.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "model/core/problem.h"

namespace cctl {

enum class TagKind { kVariable, kSection, kInverted, kClose, kComment };

// As in {{name | urlencode}}. withFilteredForms() must know each one that changes a secret's text.
enum class TagFilter { kNone, kUrlEncode, kUrlHost, kXml, kJson };

struct Tag {
  TagKind kind = TagKind::kVariable;
  std::string name;
  Location where;
  size_t begin = 0;  // offsets of the tag in the text
  size_t end = 0;
  size_t partner = 0;  // index of the closing tag, and the inverse; of others: itself
  TagFilter filter = TagFilter::kNone;
  bool is_raw = false;  // `| raw`, also after a filter, accepts a secret where it may do harm
};

// In the order of the text. What is wrong (unclosed tags, partials, invalid
// delimiters, names that are none, sections that do not balance or nest deeper than 32) goes to
// `problems`; the tags are then of no use.
std::vector<Tag> scanTags(std::string_view text, const Location& where, Problems& problems);

// Whether it opens a section on `connect`, on a link or on a link's value. Such a section is false
// for a service that lacks the link.
bool isSectionOnLink(const Tag& tag);

// "a.b-c.d" → a, b-c, d; "." → nothing.
std::vector<std::string> splitName(std::string_view name);

}  // namespace cctl
