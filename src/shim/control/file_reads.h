// The requests that answer with the content of files, as fast as their client reads.
#pragma once

#include <functional>
#include <memory>

#include "base/fd.h"
#include "shim/control/control_server.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

// Sends `file`, if it is open, and then the files that `next` opens, until it returns a closed one.
using NextFile = std::function<Result<Fd>()>;
std::shared_ptr<Request> beginFileRead(EventLoop& loop, Fd file, const Responder& responder,
                                       NextFile next = {});

// Sends `file` in the frames of protocol/sparse_file.h.
std::shared_ptr<Request> beginSparseRead(EventLoop& loop, Fd file, const Responder& responder);

}  // namespace cctl::shim
