#include "http/server.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <ctime>
#include <system_error>

#include "base/url.h"
#include "http/request.h"

namespace cctl::http {
namespace {

constexpr Millis kLinger{1'000};
constexpr int kReapEveryMs = 1'000;

struct SocketName {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;

  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
  std::pair<std::string, uint16_t> numbers() {
    std::array<char, NI_MAXHOST> host{};
    std::array<char, NI_MAXSERV> port{'0'};
    ::getnameinfo(get(), size, host.data(), host.size(), port.data(), port.size(),
                  NI_NUMERICHOST | NI_NUMERICSERV);
    return {host.data(), static_cast<uint16_t>(std::stoul(port.data()))};
  }
};

Result<Fd> listenOn(const std::string& address, uint16_t port) {
  const std::string where = "cannot listen on " + Authority{address, port}.text();
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  if (::getaddrinfo(address.c_str(), std::to_string(port).c_str(), &hints, &found) != 0)
    return fail(Code::kUsage, "{}: expected an IP address", where);
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, ::freeaddrinfo);
  Fd socket(::socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int on = 1;
  if (!socket || ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      ::bind(socket.get(), found->ai_addr, found->ai_addrlen) != 0 ||
      ::listen(socket.get(), SOMAXCONN) != 0)
    return failErrno(errno, where);
  return socket;
}

Result<Fd> copyOfListener(int listener) {
  Fd socket(::fcntl(listener, F_DUPFD_CLOEXEC, 0));
  if (!socket || ::fcntl(socket.get(), F_SETFL, O_NONBLOCK) != 0)
    return failErrno(errno, "cannot use the passed socket");
  return socket;
}

void watchDescriptor(const Fd& set, int fd, uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.fd = fd;
  ::epoll_ctl(set.get(), EPOLL_CTL_ADD, fd, &event);
}

Response refusalOf(const ServerOptions& options, const ParseFailure& failure) {
  if (options.refusal) return options.refusal(failure.status, failure.reason);
  return {failure.status, {{"Content-Type", "text/plain"}}, failure.reason + "\n"};
}

// RFC 9110, 5.6.7. The names are English, because the process keeps the C locale.
std::string httpDateNow() {
  const std::time_t now = std::time(nullptr);
  std::tm parts{};
  std::array<char, 64> text{};
  std::strftime(text.data(), text.size(), "%a, %d %b %Y %H:%M:%S GMT", ::gmtime_r(&now, &parts));
  return text.data();
}

bool expectsContinue(const ParsedMessage& message) {
  return message.version == 11 &&
         lowerCase(findHeader(message.headers, "expect").value_or("")) == "100-continue";
}

// How a response is sent, which depends on the request.
struct Delivery {
  bool keep_alive = false;
  bool chunked = false;  // for a stream; otherwise the end of the connection ends it
  bool head_only = false;
};

std::string headOf(const ServerOptions& options, const Response& response,
                   const Delivery& delivery) {
  std::string head = fmt::format("HTTP/1.1 {} {}\r\nDate: {}\r\n", response.status,
                                 reasonPhrase(response.status), httpDateNow());
  for (const Headers* headers : {&options.headers, &response.headers})
    for (const auto& [name, value] : *headers)
      head += fmt::format("{}: {}\r\n", name, value.substr(0, value.find_first_of("\r\n")));
  if (!delivery.keep_alive) head += "Connection: close\r\n";
  if (response.stream && delivery.chunked) head += "Transfer-Encoding: chunked\r\n";
  if (!response.stream && response.status != 204 && response.status != 304)
    head += fmt::format("Content-Length: {}\r\n", response.body.size());
  return head + "\r\n";
}

}  // namespace

class Server::Connection {
 public:
  Connection(const Server& server, Fd socket, std::string peer)
      : server_(server),
        limits_(server.options_.limits),
        channel_(std::move(socket)),
        peer_(std::move(peer)),
        thread_([this] { run(); }) {}
  ~Connection() {
    gone_.cancel();
    thread_.join();
  }

  void noteGone() { gone_.cancel(); }
  // The client has either left, or closed only its sending side and awaits the response. Only
  // sending tells which.
  void noteEndOfInput() { input_ended_ = std::min(input_ended_, std::chrono::steady_clock::now()); }
  bool hasEnded() const { return ended_; }
  SteadyTime expendableSince() const { return std::min(waiting_since_.load(), input_ended_); }
  // Closes the connection, unless it is answering a client that is certainly there.
  bool evict() {
    SteadyTime since = waiting_since_;
    if (input_ended_ == kBusy &&
        (since == kBusy || !waiting_since_.compare_exchange_strong(since, kBusy)))
      return false;
    ::shutdown(channel_.fd(), SHUT_RDWR);
    return true;
  }

 private:
  static constexpr SteadyTime kBusy = SteadyTime::max();

  Patience within(Millis limit) const { return {Deadline::in(limit), &server_.stopping_}; }

  void run() {
    if (!server_.tls_ || channel_.acceptTls(server_.tls_, within(limits_.request))) {
      for (Millis idle = limits_.request; answerOne(idle);) idle = limits_.idle;
      channel_.finish(within(kLinger));
    }
    ended_ = true;
    ::shutdown(channel_.fd(), SHUT_RDWR);
  }

  // True if the connection stays open.
  bool answerOne(Millis idle) {
    if (input_.empty() && !channel_.read(input_, within(idle)).value_or(false)) return false;
    const auto parser = Parser::create(Parser::Kind::kRequest, limits_.header, limits_.body,
                                       server_.options_.streams_body);
    const auto failure = readRequest(*parser);
    ParsedMessage& message = parser->message();
    const bool head_only = message.method == "HEAD";
    if (failure) return refuse(*failure, head_only);
    if (waiting_since_.exchange(kBusy) == kBusy) return false;  // evicted

    const bool is_current = message.version == 11;
    Result<Request> request = requestOf(message);
    if (!request) return refuse({400, request.error().message}, head_only);
    if (message.is_streamed) {
      request->body.clear();
      request->read_body = bodyReader(*parser);
    }
    bool stays_open = false;
    try {
      const Response response = answer(*request);
      // The unread rest of a body must not be taken for the next request.
      const bool keep_alive =
          server_.options_.keeps_alive && is_current && parser->isDone() && parser->keepsAlive();
      stays_open = respond(response, {keep_alive, is_current, head_only}) && keep_alive;
    } catch (const std::exception& error) {
      // A failing handler must not end the process.
      refuse({500, fmt::format("internal error: {}", error.what())}, head_only);
    }
    waiting_since_ = std::chrono::steady_clock::now();
    return stays_open;
  }

  // Always false, because the connection does not stay open.
  bool refuse(const ParseFailure& why, bool head_only) {
    respond(refusalOf(server_.options_, why), {.head_only = head_only});
    return false;
  }

  Response answer(Request& request) {
    if (request.target == "*") return {204};
    request.peer = peer_;
    Response response = server_.handler_(request, gone_);
    // A read that was interrupted may report healthy hosts as unreachable.
    if (request.method == "GET" && gone_.cancelled())
      return refusalOf(server_.options_, {503, "the request was interrupted; try again"});
    return response;
  }

  void invite(Parser& parser, const Patience& patience) {
    if (expectsContinue(parser.message()))
      (void)channel_.write("HTTP/1.1 100 Continue\r\n\r\n", patience);  // the read fails too
  }

  BodyReader bodyReader(Parser& parser) {
    return [this, &parser, end = Deadline::in(limits_.streamed_body),
            invited = false]() mutable -> Result<std::string> {
      while (parser.message().body.empty() && !parser.isDone()) {
        if (end.passed())
          return fail(Code::kBadInput, "the request took longer than {}",
                      formatDuration(limits_.streamed_body));
        const Patience patience = within(limits_.body_part);
        if (!std::exchange(invited, true)) invite(parser, patience);
        if (!channel_.read(input_, patience).value_or(false))
          return fail(Code::kUnreachable, "the request is incomplete");
        if (const auto failure = parser.parse(input_))
          return fail(Code::kBadInput, "{}", failure->reason);
      }
      return std::exchange(parser.message().body, {});
    };
  }

  std::optional<ParseFailure> readRequest(Parser& parser) {
    const Patience patience = within(limits_.request);
    for (bool invited = false;;) {
      if (auto failure = parser.parse(input_)) return failure;
      if (parser.isDone() || (parser.hasHeader() && parser.message().is_streamed))
        return std::nullopt;
      if (parser.hasHeader() && !std::exchange(invited, true)) invite(parser, patience);
      if (channel_.read(input_, patience).value_or(false)) continue;
      if (!patience.deadline.passed()) return ParseFailure{400, "the request is incomplete"};
      return ParseFailure{408, "the request took longer than " + formatDuration(limits_.request)};
    }
  }

  bool respond(const Response& response, const Delivery& delivery) {
    bool intact = true;
    const auto send = [&](std::string_view bytes) {
      intact = intact && channel_.write(bytes, within(limits_.write)).has_value();
      if (!intact) gone_.cancel();
      return intact;
    };
    const std::string head = headOf(server_.options_, response, delivery);
    if (delivery.head_only) return send(head);
    if (!response.stream) return send(head + response.body);
    if (!send(head)) return false;
    response.stream([&](std::string_view part) {
      if (part.empty() || !delivery.chunked) return send(part);
      return send(fmt::format("{:x}\r\n{}\r\n", part.size(), part));
    });
    return send(delivery.chunked ? "0\r\n\r\n" : "");
  }

  const Server& server_;
  const ServerLimits& limits_;
  Channel channel_;
  const std::string peer_;
  std::string input_;
  CancelToken gone_;
  std::atomic<SteadyTime> waiting_since_{std::chrono::steady_clock::now()};  // for a request
  SteadyTime input_ended_ = kBusy;  // only for the server's `acceptor_`
  std::atomic<bool> ended_{false};
  std::thread thread_;  // last, because it uses the other members
};

Server::Server(ServerOptions options, Handler handler)
    : options_(std::move(options)), handler_(std::move(handler)) {}

Result<std::unique_ptr<Server>> Server::start(ServerOptions options, Handler handler) {
  std::unique_ptr<Server> server(new Server(std::move(options), std::move(handler)));
  const ServerOptions& settings = server->options_;
  if (!settings.tls.certificate.empty()) {
    CCTL_TRY(server->tls_, serverTlsContext(settings.tls));
  }
  CCTL_TRY(server->listener_, settings.listener >= 0 ? copyOfListener(settings.listener)
                                                     : listenOn(settings.address, settings.port));
  SocketName name;
  server->events_.reset(::epoll_create1(EPOLL_CLOEXEC));
  if (!server->events_ || ::getsockname(server->listener_.get(), name.get(), &name.size) != 0)
    return failErrno(errno, "cannot start the HTTP server");
  server->port_ = name.numbers().second;
  watchDescriptor(server->events_, server->listener_.get(), EPOLLIN);
  watchDescriptor(server->events_, server->closing_.fd(), EPOLLIN);
  server->acceptor_ = std::thread(&Server::acceptConnections, server.get());
  return server;
}

void Server::finish(Deadline deadline) {
  closing_.cancel();
  if (acceptor_.joinable()) acceptor_.join();
  for (const auto& [fd, connection] : connections_)
    while (!connection->hasEnded() && !deadline.passed()) ::poll(nullptr, 0, 2);
}

Server::~Server() {
  closing_.cancel();
  stopping_.cancel();
  if (acceptor_.joinable()) acceptor_.join();
  listener_.reset();
  for (const auto& [fd, connection] : connections_) connection->noteGone();
  connections_.clear();
}

void Server::acceptConnections() {
  while (!closing_.cancelled()) {
    std::erase_if(connections_, [](const auto& one) { return one.second->hasEnded(); });
    epoll_event event{};
    const int timeout = connections_.empty() ? -1 : kReapEveryMs;
    if (::epoll_wait(events_.get(), &event, 1, timeout) != 1) continue;
    const int fd = event.data.fd;
    if (fd == listener_.get()) acceptOne();
    const auto closed = connections_.find(fd);
    if (closed == connections_.end()) continue;
    closed->second->noteEndOfInput();
    if ((event.events & (EPOLLHUP | EPOLLERR)) != 0) closed->second->noteGone();
  }
}

bool Server::makeRoom() {
  std::erase_if(connections_, [](const auto& one) { return one.second->hasEnded(); });
  if (connections_.size() < options_.limits.connections) return true;
  const auto oldest =
      std::min_element(connections_.begin(), connections_.end(), [](const auto& a, const auto& b) {
        return a.second->expendableSince() < b.second->expendableSince();
      });
  if (oldest == connections_.end() || !oldest->second->evict()) return false;
  connections_.erase(oldest);
  return true;
}

void Server::acceptOne() {
  SocketName peer;
  Fd socket(::accept4(listener_.get(), peer.get(), &peer.size, SOCK_NONBLOCK | SOCK_CLOEXEC));
  if (!socket) {
    // Without free descriptors the listener stays readable, and the loop would spin.
    if (errno == EMFILE || errno == ENFILE) ::poll(nullptr, 0, 50);
    return;
  }
  if (!makeRoom()) {
    if (tls_) return;  // a handshake would delay other clients
    const Response busy = refusalOf(options_, {503, "too many connections; try again later"});
    Channel channel(std::move(socket));
    (void)channel.write(headOf(options_, busy, {}) + busy.body, {Deadline::in(Millis(0)), nullptr});
    return;
  }
  const int fd = socket.get();
  try {
    connections_[fd] = std::make_unique<Connection>(*this, std::move(socket), peer.numbers().first);
  } catch (const std::system_error&) {
    return;  // no thread is available, and the connection has been closed
  }
  watchDescriptor(events_, fd, EPOLLRDHUP | EPOLLET);
}

}  // namespace cctl::http
