#include "shim/prepare/owner_pass.h"

#include <unistd.h>

#include "shim/prepare/container_plan.h"
#include "shim/releases/generation_files.h"
#include "shim/storage/owners.h"

namespace cctl::shim {

void OwnerPass::begin(Host& host, const protocol::GenerationSpec& spec, bool is_restart,
                      const Done& done) {
  const protocol::InstanceRef ref{spec.service, spec.index};
  if (::geteuid() != 0 || !mayNeedNewOwners(readStorageRecord(host.root, ref), spec, is_restart))
    return done({});
  const auto user = userOf(spec);
  const auto image = spec.container ? imageOf(host, spec) : ImageConfig();
  if (!user || !image) return done({});  // the launch reports it
  const auto work = [&]() -> Result<std::string> {
    CCTL_CHECK(spec.container ? passVolumesToUser(host.root, spec, image->user)
                              : passDataToUser(host.root, spec, *user));
    return "";
  };
  const auto finish = [&host, ref, done](const Result<std::string>& passed) {
    if (!passed) return done(fail(passed.error().context("cannot give its files to its user")));
    host.storage.follow(ref);
    done({});
  };
  worker_.emplace(host.loop, work, finish, Worker::Options{});
}

}  // namespace cctl::shim
