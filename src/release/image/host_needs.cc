#include "release/image/host_needs.h"

#include <fmt/format.h>

namespace cctl::release {

std::vector<Requirement> containerRequirements(const ContainerSettings& settings) {
  using Kind = Requirement::Kind;
  std::vector<Requirement> required;
  const auto program = [&](const char* name, const char* package, const char* other = "") {
    required.push_back(
        {Kind::kInterpreter, inDefaultPath(name),
         fmt::format("the host has no {}: install the package {}{}", name, package, other),
         package});
  };
  program("runc", "runc", ", or crun");
  for (std::string& path : inDefaultPath("crun")) required.back().paths.push_back(std::move(path));
  if (settings.init) program("catatonit", "catatonit");
  if (!settings.host_network && settings.outbound != Outbound::kPasta) {
    program("nft", "nftables");
    // A host without it falls back to pasta.
    if (settings.outbound == Outbound::kDefault)
      for (std::string& path : inDefaultPath("pasta"))
        required.back().paths.push_back(std::move(path));
  }
  if (settings.outbound == Outbound::kPasta) {
    program("pasta", "passt");
    required.push_back(
        {Kind::kLinkTarget,
         {"/dev/net/tun"},
         "the host has no /dev/net/tun: load the module tun, or use `network: nat`"});
  }
  for (const HostMount& mount : settings.mounts)
    if (!mount.create)
      required.push_back({Kind::kLinkTarget,
                          {mount.host},
                          fmt::format("`mounts` names {}: create it on the host", mount.host)});
  return required;
}

}  // namespace cctl::release
