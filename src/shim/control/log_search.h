// The request `logs` with a time range, a search, masking or a window.
#pragma once

#include <functional>
#include <memory>

#include "shim/control/streams.h"

namespace cctl::shim {

// `secrets` is asked again for each part of the log, because a deploy may add some.
std::shared_ptr<Request> beginLogSearch(Host& host, std::shared_ptr<LogFile> log,
                                        const protocol::LogsRequest& request,
                                        std::function<std::vector<std::string>()> secrets,
                                        const Responder& responder);

}  // namespace cctl::shim
