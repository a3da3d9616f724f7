// Gives services ports and links.
//
// In Compose, a name leads to every port of its service. A link needs a number, so the ports are
// gathered from the image, and from the addresses in the settings and config files of others.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/compose/publishing.h"

namespace cctl::compose {

struct NamedPort {
  PortMapping mapping;
  bool is_optional = false;
  std::string name{};
};

class Network {
 public:
  // `services` must outlive it.
  explicit Network(const Services& services);

  void addPorts(const Service& service, const Publishing& publishing, Node& manifest,
                Problems& notes) const;
  void addLinks(const Service& client, Node& manifest, Problems& notes) const;
  // Whether the settings of `client` have an address of `target`.
  bool uses(const std::string& client, const std::string& target) const {
    return used_.contains({client, target});
  }
  // The name of a TCP port of `target` that `client` connects to. Empty if it has none.
  std::string portUsedBy(const std::string& client, const std::string& target) const;
  // Whether any other service has an address of it.
  bool isAddressed(const std::string& service) const;

 private:
  std::set<std::string> namesOf(const Service& target, const Service& client) const;
  void addMentionedPorts(const Service& service, std::vector<NamedPort>& ports) const;
  std::vector<NamedPort> gatherPorts(const Service& service) const;
  bool isUsed(const Service& service) const;
  void addLinksTo(const Service& target, const Service& client, std::set<std::string>& taken,
                  Node& manifest, Problems& notes) const;

  const Services& services_;
  std::map<std::pair<std::string, std::string>, std::set<int>> used_;  // by client and target
  std::map<std::string, std::set<int>> mentioned_;  // by target; in `nearby_config`
  std::map<std::string, std::string> settings_;
  std::map<std::string, std::vector<NamedPort>> ports_;
};

}  // namespace cctl::compose
