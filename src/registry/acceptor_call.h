// One request to one acceptor, outside of any round of consensus.
#pragma once

#include <string>

#include "registry/quorum_registers.h"

namespace cctl::registry {

// Its disk may hang: an acceptor answers only after its pending syncs.
Error noAnswer(const std::string& host, Millis after);

// A refusal is a reply, not an error. kUnreachable: no reply arrived within `timeout`.
[[nodiscard]] Result<AcceptorReply> callAcceptor(AcceptorLinks& links, const std::string& host,
                                                 const AcceptorRequest& request, Millis timeout);

}  // namespace cctl::registry
