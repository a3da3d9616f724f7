// Calls the library for each "COMMAND SERVICE" on its input, and prints what Watcher.java prints.
#include <clusterctl/naming.h>

#include <cstdio>
#include <iostream>
#include <string>

namespace {

void print(const std::string& line) {
  std::puts(line.c_str());
  std::fflush(stdout);
}

std::string nameOf(clusterctl::EndpointState state) {
  if (state == clusterctl::EndpointState::kReady) return "ready";
  if (state == clusterctl::EndpointState::kUnhealthy) return "unhealthy";
  return state == clusterctl::EndpointState::kDraining ? "draining" : "other";
}

std::string describe(const clusterctl::Service* service) {
  if (service == nullptr) return "none";
  std::string text = service->name + (service->known ? " known " : " unknown ") +
                     std::to_string(service->revision) +
                     " ready=" + std::to_string(service->ready().size());
  for (const auto& endpoint : service->endpoints)
    text += " " + endpoint.instance + "," + endpoint.host + "," + endpoint.version + "," +
            endpoint.address + ":" + std::to_string(endpoint.port("main")) + "," +
            nameOf(endpoint.state);
  return text;
}

void run(clusterctl::NamingThread& naming, const std::string& command, const std::string& name) {
  if (command == "find") return print(describe(naming.find(name).get()));
  if (command == "wait") return print(describe(naming.waitFor(name, std::chrono::hours(24)).get()));
  if (command == "error") return print(naming.error());
  clusterctl::Naming::OnChange on_change;
  if (command == "watch") on_change = [](const auto& service) { print(describe(&service)); };
  if (!naming.watch(name, on_change)) print("refused");
}

}  // namespace

int main() {
  clusterctl::NamingThread naming;
  for (std::string command, name; std::cin >> command >> name;) run(naming, command, name);
}
