// The one table that says who may write each key of a manifest: a team, a CI job with `--settings`,
// or only an operator. The build fails if a key of the reference has no row. Pure.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "model/core/node.h"

namespace cctl {

// What a team may do with a key.
enum class KeyClass {
  kFree,
  kChecked,  // team_rules.cc bounds its value
  kClient,   // it stays on the team's machine, because it names something to open or to run
  kDenied,
};

struct KeyRow {
  std::string_view path;  // as in the reference, such as "ports.NAME.public"
  KeyClass for_teams = KeyClass::kDenied;
  // A top-level key that a job with `--settings` may change. It must decide only what the service's
  // own user runs, which a release decides anyway.
  bool for_jobs = false;
};

std::span<const KeyRow> keyRows();                  // sorted by path
std::span<const std::string_view> referenceKeys();  // all that the reference describes
const KeyRow* findKeyRow(std::string_view path);    // null for an unknown key

struct ClassifiedKey {
  std::string name;       // as written, such as "ports.http.public"
  std::string_view path;  // of its row; empty for an unknown key
  KeyClass for_teams;
  const Node* value;
};
// All keys of the manifest of one process. An unknown key is denied. The keys below a denied one
// are omitted.
std::vector<ClassifiedKey> classifyKeys(const Node& manifest);

}  // namespace cctl
