// What all requests to the supervisor share: fencing, journal entries and durable answers.
#pragma once

#include "shim/supervise/platform.h"

namespace cctl::shim {

template <typename T>
using ReplyTo = std::function<void(Result<T>)>;

// See Supervisor::incarnationHeardOf() and Supervisor::fence().
uint64_t newestIncarnation(const Platform& platform);
[[nodiscard]] Result<void> checkToken(const Platform& platform, const std::string& service,
                                      const protocol::Caller& caller);

void journalRequest(Storage& storage, const GenerationId& id, const protocol::Caller& caller,
                    std::string text);
// Journals why a start was not even tried, and returns that error.
std::unexpected<Error> refuseStart(Storage& storage, const protocol::InstanceRef& ref,
                                   const protocol::Caller& caller, const Error& why);

// Answers once the state is on the disk. If it cannot be written, the error begins with `outcome`,
// which says what has happened to the instance all the same.
template <typename T>
void answerDurably(Storage& storage, ReplyTo<T> done, T value, const char* outcome = nullptr) {
  storage.whenDurable(
      [done = std::move(done), value = std::move(value), outcome](const Result<void>& written) {
        if (written) return done(value);
        const char* cause = "the shim cannot save its state";
        done(fail(written.error().context(
            outcome == nullptr
                ? cause
                : fmt::format("{}, but a reboot may undo that, because {}", outcome, cause))));
      });
}

}  // namespace cctl::shim
