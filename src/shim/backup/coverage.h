// Names the data that a snapshot does not have. Blocks.
#pragma once

#include "protocol/data_copy.h"
#include "protocol/generation_spec.h"
#include "shim/container/layer_scan.h"

namespace cctl::shim {

// The data directory, or the volume of a dump.
std::string savedDirOf(const std::string& root, const protocol::GenerationSpec& spec);

std::vector<std::string> notesOnLinks(const protocol::GenerationSpec& spec,
                                      const protocol::DataInfo& data);
// The top entries of `original` that have files, and have none in `loaded`. Deeper names differ
// between two copies of any database.
std::vector<std::string> notesOnUnloadedFiles(const std::string& original,
                                              const std::string& loaded);

// Those below `dir` that `dump` names. All of them if it names none, as when it uses a link.
FoundDatabases dumpedSqliteDatabases(const protocol::GenerationSpec& spec, const std::string& dir);

// A running program creates it beside its data.
bool isTransientFile(const std::string& name);

// Why a snapshot is incomplete, or empty: a link leads to a directory of data elsewhere, or a
// SQLite dump omits other files.
std::string gapOfSnapshot(const std::string& root, const protocol::GenerationSpec& spec,
                          const protocol::DataInfo& data);

}  // namespace cctl::shim
