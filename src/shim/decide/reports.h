// Builds journal events and describes exits.
#pragma once

#include <string>

#include "protocol/events.h"
#include "shim/decide/generation_id.h"

namespace cctl::shim {

protocol::Event eventAbout(const GenerationId& id, protocol::EventKind kind, std::string text,
                           const protocol::Caller& caller = {});

// For a process that ended while no shim could learn its status.
protocol::Event lostExitEvent(const GenerationId& id, const std::string& version,
                              protocol::ExitReport report, bool is_crash);

// "exit status 3", "signal 11 (SEGV), core dumped", "ended; its status is not known".
std::string describeExit(const protocol::ExitReport& report);

// For a start that has failed: names the account or the sandbox, if its last words point to one,
// and the key that lifts it. Otherwise empty.
std::string explainDenial(const protocol::GenerationSpec& spec, const protocol::StartReply& reply);

}  // namespace cctl::shim
