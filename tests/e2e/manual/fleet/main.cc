// The reader's own server in docs/fleet.md. It prints its settings, and serves until SIGTERM.
#include <chrono>
#include <csignal>
#include <fstream>
#include <iostream>
#include <string>

#include "../cpp/server.h"

namespace {
volatile std::sig_atomic_t stopping = 0;
}

int main(int argc, char** argv) {
  if (argc != 2) return 64;
  (void)std::signal(SIGTERM, [](int) { stopping = 1; });
  std::ifstream config(argv[1]);
  int port = 0;
  for (std::string line; std::getline(config, line);) {
    std::cout << line << '\n' << std::flush;
    if (line.rfind("port = ", 0) == 0) port = std::stoi(line.substr(line.find('=') + 1));
  }
  const Server server(port);
  while (stopping == 0) server.serveFor(std::chrono::seconds(1));
}
