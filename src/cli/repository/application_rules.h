// The rules by which `init` reads a repository. They only choose keys of a manifest: nothing here
// runs at a deploy.
#pragma once

#include "cli/repository/application_draft.h"
#include "model/parse/file_source.h"

namespace cctl::cli {

// An error says which option or file is needed.
[[nodiscard]] Result<ApplicationDraft> draftApplication(const FileSource& source,
                                                        const std::string& dir,
                                                        const ApplicationOptions& options);

}  // namespace cctl::cli
