// The real master, on fibers, fake sessions and the world's registers.
#pragma once

#include "serve/alerts/alert_sender.h"
#include "serve/master/master.h"
#include "sim/cluster/cluster.h"

namespace cctl::opsim {

struct SimMaster {
  SimMaster(Cluster& cluster, std::string master_name);

  void supply(const Cluster& cluster, const std::shared_ptr<const Inventory>& inventory);
  void stop();  // call it in a fiber

  std::string name;
  Party party;
  std::unique_ptr<ops::Runtime> clock;
  std::unique_ptr<serve::Dialer> dialer;
  std::shared_ptr<const Inventory> supplied;
  std::unique_ptr<serve::Master> master;
  std::unique_ptr<serve::AlertSender> alerts;  // null without receivers
};

}  // namespace cctl::opsim
