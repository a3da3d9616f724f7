#include "shim/container/dns_lookup.h"

#include <net/if.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "base/split.h"
#include "shim/container/dns_message.h"
#include "shim/container/layout.h"
#include "shim/container/name_files.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostNameServers = 3;  // as in the C library
constexpr int kLongestDnsTimeoutSeconds = 30;
constexpr std::string_view kDnsTimeoutOption = "timeout:";

// A link-local address names its interface: fe80::1%eth0.
Result<SocketAddress> nameServerAddress(std::string_view text) {
  const std::vector<std::string_view> parts = splitAt(text, "%");
  CCTL_TRY(SocketAddress address, socketAddress(std::string(parts[0]), layout::kResolverPort));
  if (parts.size() > 1 && address.any.sa_family == AF_INET6) {
    address.v6.sin6_scope_id = ::if_nametoindex(std::string(parts[1]).c_str());
    std::from_chars(parts[1].begin(), parts[1].end(), address.v6.sin6_scope_id);
  }
  return address;
}

}  // namespace

NameServers parseNameServers(std::string_view text) {
  NameServers servers;
  for (const std::string_view line : splitAt(text, "\n")) {
    const std::vector<std::string_view> words = wordsBeforeComment(line.substr(0, line.find(';')));
    if (words.size() < 2) continue;
    if (words[0] == "nameserver" && servers.addresses.size() < kMostNameServers)
      if (const auto address = nameServerAddress(words[1])) servers.addresses.push_back(*address);
    for (const std::string_view word : words) {
      if (words[0] != "options" || !word.starts_with(kDnsTimeoutOption)) continue;
      int seconds = 0;
      std::from_chars(word.begin() + kDnsTimeoutOption.size(), word.end(), seconds);
      servers.timeout = std::chrono::seconds(std::clamp(seconds, 1, kLongestDnsTimeoutSeconds));
    }
  }
  if (servers.addresses.empty()) servers.addresses.push_back(*nameServerAddress("127.0.0.1"));
  return servers;
}

std::string SilentServers::keyOf(const SocketAddress& server) {
  return {reinterpret_cast<const char*>(&server),
          server.any.sa_family == AF_INET ? sizeof server.v4 : sizeof server.v6};
}

DnsLookup::DnsLookup(EventLoop& loop, SilentServers& silent, NameServers servers, std::string query,
                     bool over_tcp, Done done)
    : loop_(loop),
      silent_(silent),
      servers_(std::move(servers)),
      query_(std::move(query)),
      over_tcp_(over_tcp),
      done_(std::move(done)),
      failure_(failDnsQuery(query_)),
      next_(loop.after(Millis(0), [this] { askNext(); })) {}

// The last server gets the time of the client's second attempt too.
void DnsLookup::askNext() {
  const size_t count = servers_.addresses.size();
  if (attempts_.size() == count) return finish(failure_);
  const SocketAddress& server = servers_.addresses[attempts_.size()];
  Attempt& attempt = attempts_.emplace_back();
  next_ = loop_.after(
      attempts_.size() == count ? 2 * servers_.timeout : servers_.timeout / static_cast<int>(count),
      [this] { askNext(); });
  attempt.socket =
      Fd(::socket(server.any.sa_family,
                  (over_tcp_ ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (::connect(attempt.socket.get(), &server.any, sizeof server) != 0 && errno != EINPROGRESS)
    return abandon(attempt);
  attempt.unsent = over_tcp_ ? frameDnsMessage(query_) : query_;
  attempt.watch =
      loop_.watch(attempt.socket.get(), EPOLLOUT, [this, &attempt](uint32_t) { advance(attempt); });
}

void DnsLookup::advance(Attempt& attempt) {
  if (!attempt.unsent.empty()) {
    if (!sendPending(attempt.socket, attempt.unsent)) return abandon(attempt);
    if (attempt.unsent.empty()) attempt.watch.change(EPOLLIN);
    return;
  }
  if (!receivePending(attempt.socket, attempt.received)) return abandon(attempt);
  std::string reply = over_tcp_ ? takeDnsMessage(attempt.received).value_or("")
                                : std::exchange(attempt.received, {});
  const DnsReply kind = classifyDnsReply(query_, reply);
  if (kind == DnsReply::kUnrelated) return;
  recordReply(attempt, kind == DnsReply::kFinal);
  if (kind == DnsReply::kFinal) return finish(std::move(reply));
  failure_ = std::move(reply);
  abandon(attempt);
}

void DnsLookup::recordReply(const Attempt& attempt, bool is_final) {
  size_t i = 0;
  for (; &attempts_[i] != &attempt; ++i)
    if (is_final && attempts_[i].socket) silent_.add(servers_.addresses[i]);
  silent_.remove(servers_.addresses[i]);
}

void DnsLookup::abandon(Attempt& attempt) {
  attempt.watch.reset();
  attempt.socket.reset();
  const bool has_next =
      &attempt == &attempts_.back() && attempts_.size() < servers_.addresses.size();
  if (has_next ||
      std::ranges::none_of(attempts_, [](const Attempt& one) { return one.socket.valid(); }))
    next_ = loop_.after(Millis(0), [this] { askNext(); });
}

// `reply` and the callback must survive the lookup.
void DnsLookup::finish(std::string reply) {
  const std::string kept = std::move(reply);
  next_.reset();
  attempts_.clear();
  std::exchange(done_, {})(kept);
}

bool sendPending(const Fd& socket, std::string& bytes) {
  const ssize_t sent = ::send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (sent < 0) return errno == EAGAIN;
  bytes.erase(0, static_cast<size_t>(sent));
  return true;
}

bool receivePending(const Fd& socket, std::string& bytes) {
  std::array<char, kLongestDnsMessage> block;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  const ssize_t got = ::recv(socket.get(), block.data(), block.size(), 0);
  if (got > 0) bytes.append(block.data(), static_cast<size_t>(got));
  return got > 0 || (got < 0 && errno == EAGAIN);
}

}  // namespace cctl::shim
