// Converts variables between the inventory, the template scope and a generation's stored facts.
//
// A path names a value below `vars`, such as "db.replicas.0.tls". JSON cannot tell an unquoted
// False or FALSE, which is false in a section, from the quoted text, which is true. Specs and facts
// therefore store the text and list the paths of the unquoted ones under "false_vars".
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "base/json.h"
#include "model/core/node.h"
#include "model/render/template_uses.h"

namespace cctl {

using VariablePaths = std::set<std::string>;

inline constexpr char kFalseVarsKey[] = "false_vars";

TemplateValue templateValueOf(const Node& node);

// True for an unquoted False or FALSE.
bool isCapitalizedFalse(const Node& node);

// True if `test` holds for any scalar in `node`.
bool hasScalar(const Node& node, const std::function<bool(const Node&)>& test);

struct SectionVariable {
  std::string path;
  const Node* node = nullptr;
};

// Adds the scalars in `node` that decide a section. `value` is the same variable in the scope.
void addSectionVariables(const Node& node, const TemplateValue& value, const std::string& path,
                         const TemplateUses& uses, std::vector<SectionVariable>& found);

// {"vars":…,"false_vars":[…]} with only the values that the templates reach.
Json storeVariables(const TemplateValue& vars, const TemplateUses& uses);

// The "false_vars" of a spec or of facts.
VariablePaths readFalseVars(const Json& object);

// The inverse of storeVariables for its "vars"; also reads other JSON objects of texts.
TemplateValue restoreVariables(const Json& vars, const VariablePaths& false_vars);
// Between two results of storeVariables() that both have the variable.
void copyVariable(const Json& from, const std::string& name, Json& to);

// Those of every unquoted False or FALSE, such as "/vars_for.0.vars.tls".
VariablePaths falsePathsInVarsFor(const Node& manifest);

// A copy of a manifest that was read from JSON, with these variables unquoted again.
Node withFalseVars(const Node& manifest, const VariablePaths& false_vars);

}  // namespace cctl
