// The rules by which `init` reads a repository. They only choose keys of a manifest: nothing here
// runs at a deploy.
#pragma once

#include "cli/repository/application_draft.h"
#include "cli/repository/runtime_pins.h"

namespace cctl::cli {

// An error says which option or file is needed.
[[nodiscard]] Result<ApplicationDraft> draftApplication(const RepositoryFiles& files,
                                                        const AskVersion& ask_version,
                                                        const ApplicationOptions& options);

// Only the commands, for an application that has its manifest.
[[nodiscard]] Result<ApplicationDraft> draftProcesses(const RepositoryFiles& files, bool has_image);

// Only what --with adds, for an application that has its manifest.
[[nodiscard]] Result<ApplicationDraft> draftBackingServices(const RepositoryFiles& files,
                                                            const ApplicationOptions& options);

}  // namespace cctl::cli
