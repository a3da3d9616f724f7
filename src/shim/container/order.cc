#include "shim/container/order.h"

#include "protocol/container_fields.h"

namespace cctl::shim {

CCTL_DESCRIBE(PublishedPort) {
  v("address", m.address), v("port", m.port), v("inside", m.inside), v("udp", m.udp);
}
CCTL_DESCRIBE(PortFilter) { v("ports", m.ports), v("admitted", m.admitted); }
CCTL_DESCRIBE(ContainerLink) {
  v("names", m.names), v("address", m.address), v("inside", m.inside),
      v("local_port", m.local_port);
}
CCTL_DESCRIBE(ContainerOrder) {
  v("runtime", m.runtime), v("argv", m.argv), v("inside_of", m.inside_of), v("root", m.root);
  v("image_root", m.image_root), v("cgroup", m.cgroup), v("cgroup_path", m.cgroup_path);
  v("hostname", m.hostname), v("env", m.env), v("user", m.user), v("workdir", m.workdir);
  v.maybe("aliases", m.aliases), v.maybe("own_addresses", m.own_addresses);
  v("user_owns_volumes", m.user_owns_volumes), v("capabilities", m.capabilities);
  v("conf_dir", m.conf_dir), v("mounts", m.mounts), v("volumes", m.volumes), v("pasta", m.pasta);
  v("layer_note", m.layer_note), v("ports", m.ports), v("filter", m.filter), v("links", m.links),
      v("service", m.service);
  v("read_only", m.read_only), v("tmpfs", m.tmpfs), v("host_address", m.host_address);
  v("account_name", m.account_name), v("image_user", m.image_user), v("setuid", m.setuid);
  v("inherits_groups", m.inherits_groups);
  v("is_dump", m.is_dump), v.maybe("cpus", m.cpus);
  v("has_shim_init", m.has_shim_init), v("assets", m.assets), v("assets_release", m.assets_release);
  v("private_network", m.private_network), v("wants_nat", m.wants_nat);
}

std::string encodeContainerOrder(const ContainerOrder& order) {
  return protocol::encodeFields(order);
}

Result<ContainerOrder> decodeContainerOrder(const std::string& text) {
  return parseJson(text).and_then(protocol::decodeFields<ContainerOrder>);
}

}  // namespace cctl::shim
