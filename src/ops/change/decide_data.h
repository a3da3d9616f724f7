// The checks on what a change does to data and backups.
#pragma once

#include "ops/change/decide_input.h"

namespace cctl::ops {

void dataIsKept(Check& c);
void visitorsSeeOneData(Check& c);
void filesMoveAlong(Check& c);
void filesAreKnown(Check& c);
void storageIsNotInherited(Check& c);
void storageEditsKeepFiles(Check& c);
void dataKeepsItsService(Check& c);
void majorityRuns(Check& c);
void dataCanBeCopied(Check& c);
void taskRunsWithItsSettings(Check& c);
void backupsAreUnderstood(Check& c);
void restoreIsSafe(Check& c);

}  // namespace cctl::ops
