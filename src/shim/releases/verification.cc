#include "shim/releases/verification.h"

#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>
#include <utility>

#include "base/file.h"

namespace cctl::shim {

Verification::Verification(EventLoop& loop, ReleaseCheck check, Purpose purpose, Done done)
    : loop_(loop),
      check_(std::move(check)),
      purpose_(purpose),
      done_(std::move(done)),
      child_(loop, 0) {}

void Verification::begin() {
  if (!check_.hasManyFiles()) return step();
  if (!check_.hashesEverything()) {
    leader_ = check_.release().copy->verifying;
    if (leader_.expired())
      check_.release().copy->verifying = leading_ = std::make_shared<bool>(true);
  }
  beginAfterLeader();
}

void Verification::beginAfterLeader() {
  static constexpr Millis kPollLeaderEvery{10};
  if (!leader_.expired() || !check_.release().copy->linking.expired()) {
    next_ = loop_.after(kPollLeaderEvery, [this] { beginAfterLeader(); });
    return;
  }
  result_.reset(::memfd_create("verification", MFD_CLOEXEC));
  if (!result_) return step();
  const int shim = ::getpid();
  child_.begin([this, shim] { return becomeWorkerOf(shim) && runInChild(); },
               [this, alive = std::weak_ptr<bool>(alive_)](bool succeeded) {
                 if (!alive.expired()) readResult(succeeded);
               },
               result_.get());
}

void Verification::step() {
  if (!check_.step(ReleaseCheck::kSlice)) {
    next_ = loop_.after(Millis(0), [this] { step(); });
    return;
  }
  if (purpose_ == Purpose::kStart) check_.removeCompiled();
  if (check_.altered() != nullptr) check_.release().copy->intact_fingerprint = 0;
  finish(check_.differences());
}

// Writes the fingerprint, which is 0 unless the release is intact. Then each difference is a
// flag byte with the path, and the description. A NUL byte ends each field.
bool Verification::runInChild() {
  const uint64_t fingerprint = check_.compareFingerprint();
  while (!check_.step(SIZE_MAX)) {
  }
  if (purpose_ == Purpose::kStart) check_.removeCompiled();
  std::string text = std::to_string(check_.altered() == nullptr ? fingerprint : 0);
  text += '\0';
  for (const Difference& one : check_.differences())
    text += (one.extra ? '+' : '!') + one.path + '\0' + one.what + '\0';
  return writeAll(result_.get(), text) && ::lseek(result_.get(), 0, SEEK_SET) == 0;
}

// If there was no child, or it was killed, the check runs in slices instead.
void Verification::readResult(bool succeeded) {
  const auto text = readAll(result_.get());
  if (!succeeded || !text) return step();
  const size_t end = text->find('\0');
  check_.release().copy->intact_fingerprint = std::strtoull(text->c_str(), nullptr, 10);
  std::vector<Difference> found;
  for (const char* at = text->c_str() + end + 1; *at != '\0';) {
    Difference one{at + 1, {}, *at == '+'};
    one.what = at + one.path.size() + 2;
    at += one.path.size() + one.what.size() + 3;
    found.push_back(std::move(one));
  }
  finish(found);
}

void Verification::finish(std::vector<Difference> differences) {
  leading_.reset();
  const Done done = std::move(done_);
  done(std::move(differences));
}

}  // namespace cctl::shim
