// Lets a command that is about one service take an application.
#pragma once

#include "cli/context.h"

namespace cctl::cli {

using RunForService = std::function<Result<int>(const std::string& service)>;

// Calls `run` with `name`, or with each process if that is an application. The JSON result is then
// {service, processes: [each result]}. A process for which there is nothing to do (kNotFound) is
// skipped, unless all are. The first other error ends the command.
[[nodiscard]] Result<int> forEachProcess(Context& context, const std::string& name,
                                         const RunForService& run);
// The same for these processes of `application`, in this order.
[[nodiscard]] Result<int> forEachProcess(Context& context, const ServiceName& application,
                                         const std::vector<ServiceName>& processes,
                                         const RunForService& run);

// For a command whose options name the service in `field`.
template <typename Options>
Result<int> forEachProcess(Context& context, const Options& options, std::string Options::* field,
                           Result<int> (*run)(Context&, const Options&)) {
  return forEachProcess(context, options.*field, [&](const std::string& service) {
    Options own = options;
    own.*field = service;
    return run(context, own);
  });
}

// SERVICE, SERVICE/INDEX or APPLICATION.
[[nodiscard]] Result<Target> targetNamed(Context& context, const std::string& text);

}  // namespace cctl::cli
