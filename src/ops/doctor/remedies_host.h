// The remedies for what `doctor` finds on a host or in the registry. Pure.
#pragma once

#include "ops/doctor/trouble.h"

namespace cctl::ops {

// The remedies for a finding of `doctor`. There is always at least one.
Remedies forFinding(const Inventory& inventory, const Finding& finding);

NextStep regainQuorumStep();
// For a member of the registry whose disk is full or fails.
Remedies forMemberDisk(const HostName& host);
// For one that has lost its data. Only a quorum can readmit it.
Remedies forWipedMember(const HostName& host, bool has_quorum);

// A remedy that no single command carries out.
Remedies byHand(std::string instruction);

}  // namespace cctl::ops
