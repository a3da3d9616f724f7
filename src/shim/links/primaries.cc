#include "shim/links/primaries.h"

#include <unistd.h>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/discovery/view_text.h"

namespace cctl::shim {
namespace {

constexpr Millis kPrimaryLease{15'000};
// The watches of the previous shim are resumed at once. A later one would find an outdated note.
constexpr Millis kRecallsPrimariesFor{5'000};

}  // namespace

std::shared_ptr<const PrimaryWatch> Primaries::follow(const std::string& service) {
  const std::string* shown = names_.shown(service);
  if (shown == nullptr || !shown->contains(R"("primary_probe":")")) return nullptr;
  std::shared_ptr<PrimaryWatch> watch = replica_sets_[service].watch.lock();
  if (!watch)
    replica_sets_[service].watch = watch = std::make_shared<PrimaryWatch>(
        host_.loop, recall(service),
        PrimaryWatch::Callbacks{
            [this, service](const PrimaryChoice& choice) { onChoice(service, choice); },
            [this](const protocol::TcpAddress& address) { reach_.suspect(address); }});
  watch->setMembers(parseShownEndpoints(*shown));
  return watch;
}

protocol::PrimaryReply Primaries::answer(const protocol::PrimaryRequest& request) {
  const auto watch = follow(request.service);
  if (!watch) return {};
  ReplicaSet& replica_set = replica_sets_[request.service];
  replica_set.lease = watch;
  replica_set.lease_end =
      host_.loop.after(kPrimaryLease, [&replica_set] { replica_set.lease.reset(); });
  return {watch->choice().is_settled, watch->choice().index};
}

std::optional<int> Primaries::recall(const std::string& service) const {
  const auto last = parseInstanceId(readFile(paths::primaryNote(host_.root, service)).value_or(""));
  if (!last || host_.loop.now() > began_ + kRecallsPrimariesFor) return std::nullopt;
  return last->index;
}

// The note lets the next shim leave the clients where they are.
void Primaries::onChoice(const std::string& service, const PrimaryChoice& choice) {
  const std::string note = paths::primaryNote(host_.root, service);
  if (!choice.index ||
      !replaceFile(note, fmt::format("{}/{}", service, *choice.index), 0600, Sync::kNo))
    ::unlink(note.c_str());
  for (const OnChange& callback : callbacks_) callback(service);
}

}  // namespace cctl::shim
