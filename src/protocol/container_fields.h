// The encoding of model/core/container.h and sandbox.h. Included by .cc files only.
#pragma once

#include <array>

#include "model/core/container.h"
#include "model/core/sandbox.h"
#include "protocol/define.h"

namespace cctl {

inline auto enumNames(Outbound) {
  using Name = std::pair<Outbound, std::string_view>;
  return std::array{Name{Outbound::kDefault, "default"}, Name{Outbound::kNat, "nat"},
                    Name{Outbound::kPasta, "pasta"}};
}

inline auto enumNames(Sandbox) {
  using Name = std::pair<Sandbox, std::string_view>;
  return std::array{Name{Sandbox::kOff, "off"}, Name{Sandbox::kBasic, "basic"},
                    Name{Sandbox::kStrict, "strict"}};
}

CCTL_DESCRIBE(HostMount) {
  v("host", m.host), v("inside", m.inside), v("read_only", m.read_only);
  v.maybe("create", m.create);
}
CCTL_DESCRIBE(ContainerSettings) {
  v.maybe("entrypoint", m.entrypoint), v.maybe("init", m.init);
  v.maybe("host_network", m.host_network), v.maybe("has_stop_signal", m.has_stop_signal);
  v.maybe("discards_data", m.discards_data), v.maybe("inside_ports", m.inside_ports);
  v.maybe("local_ports", m.local_ports), v.maybe("volumes", m.volumes);
  v.maybe("config_mounts", m.config_mounts), v.maybe("mounts", m.mounts);
  v.maybe("address", m.address), v.maybe("read_only", m.read_only), v.maybe("tmpfs", m.tmpfs);
  v.maybe("hostname", m.hostname), v.maybe("optional_ports", m.optional_ports);
  v.maybe("link_aliases", m.link_aliases), v.maybe("setuid", m.setuid);
  v.maybe("aliases", m.aliases);
  v.maybe("default_start_timeout", m.default_start_timeout), v.maybe("outbound", m.outbound);
  v.maybe("prefers_nat", m.prefers_nat), v.maybe("all_address_ports", m.all_address_ports);
  v.maybe("auto_init", m.auto_init), v.maybe("assets", m.assets);
  v.maybe("assets_version", m.assets_version);
}

}  // namespace cctl
