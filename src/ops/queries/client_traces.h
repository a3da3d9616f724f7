// Asks the hosts for the clients that have no open connection: see protocol/client_traces.h.
#pragma once

#include "ops/core/operation.h"
#include "ops/queries/short_connections.h"

namespace cctl::ops {

// Without the processes of the service's own application. Adds the hosts that fail to `unknown`.
std::vector<Watcher> findWatchers(Operation& operation, const ServiceName& service,
                                  const std::vector<HostConnection*>& hosts, HostErrors& unknown);

class TraceReader {
 public:
  // `operation` and the connections must outlive it. Counting begins with the first look().
  TraceReader(Operation& operation, const ServiceName& service,
              const std::vector<HostConnection*>& hosts);

  // See ShortConnections::take().
  std::vector<Client> look();

 private:
  void ask();

  Operation& operation_;
  const ServiceName service_;
  std::vector<HostName> asked_;
  Traces traces_;
  std::set<std::string> served_;  // at any time since the start
  ShortConnections connections_;
};

}  // namespace cctl::ops
