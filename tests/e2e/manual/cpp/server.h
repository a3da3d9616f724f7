// The reader's own code in docs/recipes/cpp.md: a server in a shared library.
#pragma once

#include <chrono>

class Server {
 public:
  explicit Server(int port);

  // Answers a request if one arrives in time. The path /crash causes a segmentation fault.
  void serveFor(std::chrono::milliseconds timeout) const;

 private:
  int listener_;
};
