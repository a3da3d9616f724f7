// Sorts hosts by the names that their variables and labels define for a template.
//
// A shape has the names in a value, but none of its texts. Values of one shape define the same
// names, so the check of a template needs only one host of each shape.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "model/config/inventory.h"

namespace cctl {

std::string shapeOf(const Vars& vars);

// Whether YAML 1.1 and many people read this as false. In a section it is a text, and so true.
bool looksFalse(const Node& node);
bool anyLooksFalse(const Vars& vars);

struct HostsByShape {
  std::map<std::string, std::vector<HostName>> hosts;
  // One host of each shape, and one for each entry in cluster.yaml with a value that looks false.
  std::vector<HostName> section_samples;
};

// It sorts each group only once, however many services run there.
class HostShapes {
 public:
  // `inventory` must outlive it.
  explicit HostShapes(const Inventory& inventory) : inventory_(inventory) {}

  std::shared_ptr<const HostsByShape> ofEligibleHosts(const Manifest& manifest);
  std::shared_ptr<const HostsByShape> ofAllHosts(const Manifest& manifest);

 private:
  std::shared_ptr<const HostsByShape> sort(const Manifest& manifest,
                                           const std::vector<HostName>& hosts) const;

  const Inventory& inventory_;
  std::map<std::string, std::shared_ptr<const HostsByShape>> by_group_;
};

}  // namespace cctl
