// The real master, on fibers, fake sessions and the world's registers.
#pragma once

#include "serve/master/master.h"
#include "sim/cluster/cluster.h"

namespace cctl::opsim {

struct SimMaster {
  SimMaster(Cluster& cluster, std::string master_name);

  std::string name;
  Party party;
  std::unique_ptr<ops::Runtime> clock;
  std::unique_ptr<serve::Dialer> dialer;
  std::unique_ptr<serve::Master> master;  // destroy it in a fiber
};

}  // namespace cctl::opsim
