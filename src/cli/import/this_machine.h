// The files and the environment that an import reads.
#pragma once

#include "model/compose/project.h"

namespace cctl::cli {

// `files` must outlive it. No search for config files enters the directories of `skipped`.
compose::Machine thisMachine(const FileSource& files, const compose::Words& skipped = {});

}  // namespace cctl::cli
