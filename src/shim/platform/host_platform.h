// The supervisor's Platform on a real host.
#pragma once

#include <memory>

#include "shim/host.h"

namespace cctl::shim {

class BackupTools;
class Driver;
struct Platform;
class Storage;

class HostPlatform {
 public:
  // `host` must outlive it.
  explicit HostPlatform(Host& host);
  ~HostPlatform();

  const Platform& get() const { return *platform_; }

 private:
  std::unique_ptr<Storage> storage_;
  std::unique_ptr<Driver> driver_;
  std::unique_ptr<BackupTools> backup_tools_;
  std::unique_ptr<Platform> platform_;
};

}  // namespace cctl::shim
