// Answers a VisitRequest: asks this host's proxy for one page after the other.
#pragma once

#include "protocol/visit.h"
#include "shim/control/router.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

// Called for each answer, with the proxy's BACKEND/SERVER. It may add the instance to `page`.
using OnPageAnswer = std::function<void(const std::string& server, protocol::PageAnswer& page)>;

KeptRequest beginVisit(EventLoop& loop, const std::string& socket,
                       const protocol::VisitRequest& request, OnPageAnswer on_answer,
                       const Responder& responder);

}  // namespace cctl::shim
