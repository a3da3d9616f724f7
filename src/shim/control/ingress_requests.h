// This host's part of the ingress: it stores the table, and keeps the proxy if the host has one.
#pragma once

#include "protocol/visit.h"
#include "shim/control/router.h"
#include "shim/ingress/proxy_keeper.h"
#include "shim/links/reach_watch.h"

namespace cctl::shim {

class Ingress {
 public:
  // Adds its requests to the router. All arguments must outlive it.
  Ingress(Router& router, const Parts& parts, Names& names, ReachWatch& reach, Primaries& primaries,
          Records& records);

  // Call it before the supervisor resumes, so that HAProxy finds its files.
  void followInstances();
  // Call it whenever the host's instances may change.
  void followSoon();

  const ProxyKeeper* proxy() const { return proxy_.get(); }  // may be null
  std::string problem() const;

 private:
  [[nodiscard]] Result<protocol::Empty> put(const protocol::IngressPutRequest& request);
  [[nodiscard]] Result<void> storeListener(protocol::IngressListener listener);
  void onPageAnswer(const std::string& server, protocol::PageAnswer& page);
  protocol::IngressStatus status() const;
  std::string tableDigest() const;
  int mainPid() const;

  const Parts& parts_;
  const Names& names_;
  ReachWatch& reach_;
  Primaries& primaries_;
  Records& records_;
  Result<protocol::IngressTable>
      table_;  // while the table is unreadable, the proxy's files stay as they are
  protocol::IngressListener listener_;
  std::unique_ptr<ProxyKeeper> proxy_;
  bool has_instance_ = false;
  Timer follow_;
};

}  // namespace cctl::shim
