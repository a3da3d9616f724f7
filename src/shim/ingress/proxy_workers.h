// Lets the requests that a replaced HAProxy worker holds reach the current one.
//
// Each worker gets its own `node` name from the config, and its held requests keep trying a socket
// with that name. Once another worker runs, that name becomes a link to the current worker's
// socket.
#pragma once

#include <deque>
#include <string>

namespace cctl::shim {

class ProxyWorkers {
 public:
  explicit ProxyWorkers(const std::string& root);

  // For the config file.
  const std::string& nextNode() const { return next_; }
  // The current worker has this name. True if nextNode() has changed.
  bool observe(const std::string& node);

 private:
  const std::string jail_;
  std::string next_;
  std::string current_;
  std::deque<std::string> links_;
};

}  // namespace cctl::shim
