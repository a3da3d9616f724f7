// Shows which secrets have changed since a snapshot, without storing them. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace cctl::shim {

using TextsByName = std::map<std::string, std::string>;

// The secrets in GenerationSpec::facts.
TextsByName secretsOfFacts(const std::string& facts);
TextsByName markSecrets(const std::string& key, TextsByName secrets);
// Empty if the marks were made with another key, as after `restic copy`.
std::vector<std::string> changedSecrets(const TextsByName& then, const TextsByName& now);

}  // namespace cctl::shim
