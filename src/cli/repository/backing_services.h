// The servers that `init --with` adds to an application. Pure.
#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace cctl::cli {

struct BackingService {
  const char* image;  // also the value of --with
  const char* tag;
  const char* link;      // also the end of the service's name
  const char* variable;  // gives the application its URL
  const char* scheme;    // of that URL
  const char* password;  // the name of the secret
  bool has_accounts;     // then the application has a user and a database of its own name
  const char* keys;      // of its manifest; $APP stands for the application
  const char* backup;    // the value of that key, once the cluster has `backups`

  std::string nameFor(const std::string& application) const { return application + "-" + link; }
  std::string urlTemplate(const std::string& application) const;
  std::string manifest(const std::string& application, const std::string& host) const;
};

// Each one once, in a fixed order. kUsage for an unknown name.
[[nodiscard]] Result<std::vector<BackingService>> backingServicesNamed(
    const std::vector<std::string>& names);

}  // namespace cctl::cli
