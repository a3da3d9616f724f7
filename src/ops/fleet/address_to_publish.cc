#include "ops/fleet/address_to_publish.h"

#include "base/file.h"
#include "ops/fleet/fixed_address.h"
#include "ops/fleet/published_address.h"
#include "transport/bootstrap.h"

namespace cctl::ops {

Result<std::string> addressToPublish(const Host& host, HostConnection& connection,
                                     const CancelToken* cancel) {
  constexpr Millis kProbeTime{10'000};
  if (const auto given =
          connection.hello.chose_ipv4 ? fixedAddressOf(host) : host.publishedAddress())
    return *given;
  static const std::string kOurBoot =
      readFile("/proc/sys/kernel/random/boot_id", 1024).value_or("");
  const protocol::HelloReply& hello = connection.hello;
  const HostAddresses addresses{hello.advertise, hello.addresses, kOurBoot == hello.boot_id + "\n"};
  if (addresses.recordedHolds()) return addresses.recorded;
  CCTL_TRY(const ssh::HostProbe probe,
           ssh::probeHost(*connection.link, connection.root,
                          connection.linkInfo().sessionDeadline(kProbeTime), cancel));
  return addresses.replacement(probe.server_address);
}

}  // namespace cctl::ops
