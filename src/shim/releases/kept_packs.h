// The packs that the leader may fetch, to pass them on to other hosts. They are only open
// descriptors, so an installation can delete their files, and a crash leaves nothing behind.
#pragma once

#include <map>
#include <string>

#include "base/fd.h"
#include "base/result.h"
#include "protocol/staging.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

class KeptPacks {
 public:
  // `loop` must outlive it.
  explicit KeptPacks(EventLoop& loop) : loop_(loop) {}

  // Keeps a complete pack for two minutes, in place of the service's previous one.
  void keep(const protocol::PackPutRequest& pack, Fd file);
  // Opens it at its start, and keeps it for two more minutes. kNotFound if it is not kept.
  [[nodiscard]] Result<Fd> open(const protocol::PackReadRequest& pack);

 private:
  struct Kept {
    std::string id;
    Fd file;
    Timer expiry;
  };
  void expireLater(Kept& kept);

  EventLoop& loop_;
  std::map<std::string, Kept> by_service_;
};

}  // namespace cctl::shim
