// What the holder of one container is to do. The holder runs the same executable as the process
// that wrote its order, so the encoding needs no version.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/result.h"
#include "model/core/container.h"
#include "shim/container/port_filter.h"

namespace cctl::shim {

struct PublishedPort {
  std::string address;
  int port = 0;
  int inside = 0;
  bool udp = false;
};

struct ContainerLink {
  std::vector<std::string> names;
  std::string address;
  int inside = 0;
  int local_port = 0;  // on the host's loopback address
};

struct ContainerOrder {
  std::string runtime;  // runc or crun
  std::vector<std::string> argv;
  bool is_dump = false;  // it gets a moment to end by itself once its reader has gone
  // If set, `argv` runs in this holder's container, and no further field applies.
  int inside_of = 0;

  std::string root;
  std::string image_root;  // empty: an empty tree
  std::string cgroup;      // a name for Cgroups
  std::string cgroup_path;
  std::string cpus;        // for its cpuset, as in "0,1"; empty: it inherits the holder's
  std::string layer_note;  // empty: nothing of the layer is set aside
  std::vector<std::string> ended_layers;  // the holder finds these, of the same owner
  std::string hostname;
  std::vector<std::string> aliases;
  std::string service;       // a further name of its own address; may be empty
  std::string host_address;  // for host.docker.internal; may be empty
  std::map<std::string, std::string> env;
  std::string user;
  bool user_owns_volumes = false;  // of new ones; otherwise they keep the image's owners
  std::string account_name;        // if set, the user gets entries in /etc/passwd and /etc/group
  std::string image_user;          // if set, the user gets its name, files and home directory
  bool inherits_groups = false;    // also its groups
  bool setuid = false;
  bool has_shim_init = false;  // see init_process.h
  std::string assets;          // a directory in the container
  std::string assets_release;  // the directory of the previous release; empty: none
  std::string workdir = "/";
  std::vector<std::string> capabilities;  // besides the default ones
  std::string conf_dir;                   // is given to the user; may be empty
  std::vector<HostMount> mounts;
  std::vector<HostMount> volumes;
  bool read_only = false;
  std::map<std::string, uint64_t> tmpfs;
  bool private_network = false;
  bool wants_nat = false;
  std::string pasta;  // its path, if it may carry the outbound traffic in place of NAT
  std::vector<PublishedPort> ports;
  PortFilter filter;
  std::vector<ContainerLink> links;
  std::vector<std::string> own_addresses;  // those that links to this instance have elsewhere
};

std::string encodeContainerOrder(const ContainerOrder& order);
[[nodiscard]] Result<ContainerOrder> decodeContainerOrder(const std::string& text);

}  // namespace cctl::shim
