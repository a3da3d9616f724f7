// Keeps one session to every host, with a watch open on it, and reconnects with jittered backoff.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>

#include "protocol/watch.h"
#include "serve/core/master_runtime.h"
#include "serve/sessions/dialer.h"

namespace cctl::serve {

using Session = std::shared_ptr<ops::HostConnection>;

// Called on many threads, also on those of SSH links: no method may block.
class SessionListener {
 public:
  virtual ~SessionListener() = default;
  virtual void onOpen(const Session& session) = 0;
  virtual void onDialFailed(const HostName& host, const Error& error) = 0;
  virtual void onHeard(const HostName& host) = 0;
  virtual void onItem(const HostName& host, protocol::WatchItem item) = 0;
};

// Thread-safe. Sessions may be released on any thread, but not after the pool's destruction.
class SessionPool {
 public:
  SessionPool(Dialer& dialer, const MasterRuntime& runtime) : dialer_(dialer), runtime_(runtime) {}
  ~SessionPool() { close(); }

  // Before the first setInventory(). `listener` must stay valid until close().
  void listen(SessionListener& listener) { listener_ = &listener; }
  // Connects to new hosts and to those whose SSH settings changed, and leaves the removed ones.
  void setInventory(std::shared_ptr<const Inventory> inventory);
  std::shared_ptr<const Inventory> inventory();

  // kUnreachable at once if there is no session.
  [[nodiscard]] Result<Session> find(const HostName& host) const;
  // The same, but it waits briefly for a session that has just ended, as in a shim's upgrade.
  [[nodiscard]] Result<Session> await(const HostName& host) const;
  // A second connection, which the caller owns. It is not tried for a host without a session.
  [[nodiscard]] Result<std::unique_ptr<ops::HostConnection>> dialAgain(
      const HostName& host, const CancelToken* cancel) const;

  void pingAll();
  // Fails the requests under way and connects again. TCP may take minutes to resume after a cut.
  void drop(const HostName& host, const std::string& why);
  void close();
  const MasterRuntime& runtime() const { return runtime_; }

 private:
  struct Slot {
    Session session;
    uint64_t epoch = 0;  // of the latest attempt; callbacks of earlier ones are ignored
    int failures = 0;
    int refused_logins = 0;  // in a row
    Error error{Code::kUnreachable, "not connected yet"};
    Millis expected_until{0};
  };

  void dialSoon(const HostName& host, Slot& slot);
  void dial(const HostName& host);
  void watch(const HostName& host, uint64_t epoch, ops::HostConnection& connection);
  bool noteItem(const HostName& host, uint64_t epoch);
  void end(const HostName& host, uint64_t epoch, const Error& error, bool may_return);
  void retire(Session session, const std::string& why);
  Session share(std::unique_ptr<ops::HostConnection> connection);
  [[nodiscard]] Result<Session> lookUp(const HostName& host) const;

  Dialer& dialer_;
  const MasterRuntime& runtime_;
  SessionListener* listener_ = nullptr;
  CancelToken closing_;
  std::atomic<uint64_t> serial_{0};
  // A link cannot be closed on its own thread.
  const std::unique_ptr<Jobs> closer_ = runtime_.make_jobs({4});
  const std::unique_ptr<Jobs> dials_ = runtime_.make_jobs({128});

  mutable std::mutex mutex_;
  std::shared_ptr<const Inventory> inventory_;
  std::map<HostName, Slot> slots_;
};

}  // namespace cctl::serve
