// The history of a template, as one application has had it. Pure.
//
// Several applications can use one template, and a rollout changes it only for its own. So the
// register `superseded` has an entry for each use, beside the one for the file that builds before
// 0.9.0 read and write. The entry of a use holds the digest of the application's spec, and is void
// once such a build has sent another spec. The file's entry then counts.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "ops/state/superseded.h"

namespace cctl::ops {

// `file` is the name of the template's own entry.
ContentHistory historyOfTemplate(const ContentMemory& memory, const ServiceName& application,
                                 const std::string& file);

using TemplateDigests = std::map<ServiceName, ContentDigests>;  // by application

// Adds the uses of templates to `after`, which has the `sent` contents already. An application
// whose spec was not sent keeps the templates that it had `before`.
void rememberTemplates(const ContentMemory& before, ContentMemory& after,
                       const TemplateDigests& templates, const ContentDigests& sent,
                       const Identity& by, WallTime at, const std::function<std::string()>& commit);

}  // namespace cctl::ops
