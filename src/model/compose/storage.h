// Decides whether each mount becomes config, a volume or a directory of the host.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/compose/secrets.h"

namespace cctl::compose {

// Replaces mounts of small text files on this machine by their content.
void readMountedFiles(Project& project, const Machine& machine);

// Files on this machine that the user must bring along.
struct DataToCopy {
  std::map<std::string, std::string> to_host;  // sources by the path there; before the deploy
  std::map<std::string, std::map<std::string, std::string>> to_volumes;  // by service and volume
  std::map<std::string, std::string> docker_volumes;                     // what each has become
};

struct Storage {
  const Project& project;
  const Machine& machine;
  std::string host_dir;
  Secrets& secrets;
  Problems& notes;
  std::map<std::string, std::string> templates{};
  DataToCopy data{};
};

void addStorage(const Service& service, Storage& storage, Node& manifest);

}  // namespace cctl::compose
