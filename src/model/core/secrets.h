// Values that people must not be shown: those of variables that `secrets` names. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "model/core/node.h"

namespace cctl {

// A shorter one would be found in every other word.
constexpr size_t kShortestSecret = 4;

// Adds the scalars of a variable's value, without line ends at their end; none that is empty.
void addSecretValues(const Node& value, std::vector<std::string>& values);

// The same of JSON.
void addSecretValues(const Json& value, std::vector<std::string>& values);

// Adds what each filter of a template makes of each value.
std::vector<std::string> withFilteredForms(std::vector<std::string> values);

// Those of `values`, and of their filtered forms, that occur in any of the texts.
std::vector<std::string> secretsFoundIn(const std::vector<std::string_view>& texts,
                                        std::vector<std::string> values);

// Each occurrence as "(secret)".
std::string hideSecrets(std::string_view text, const std::vector<std::string>& values);

// Two texts to be compared, each with the secrets of both: one that one side alone has is shown as
// "(old secret)" or "(new secret)", so that a changed secret is a difference.
struct HiddenTexts {
  std::string before, after;
};
HiddenTexts hideSecrets(std::string_view before, const std::vector<std::string>& before_values,
                        std::string_view after, const std::vector<std::string>& after_values);

}  // namespace cctl
