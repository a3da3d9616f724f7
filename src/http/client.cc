#include "http/client.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>
#include <system_error>
#include <thread>

#include "base/version.h"
#include "http/parser.h"

namespace cctl::http {
namespace {

constexpr uint32_t kResponseHeaderLimit = 64u << 10u;
// Short, because a firewall or the server may drop an idle connection without notice.
constexpr Millis kIdleLifetime{15'000};

std::string originOf(const Url& url) {
  return fmt::format("{}://{}", url.tls ? "https" : "http", url.authority.text());
}

using Addresses = std::shared_ptr<addrinfo>;

// getaddrinfo(3) has no deadline, so it runs on a thread that the caller can abandon.
Result<Addresses> resolveAddresses(const Authority& peer, const Patience& patience) {
  struct Lookup {
    CancelToken done;
    int status = 0;
    Addresses addresses;
  };
  const auto lookup = std::make_shared<Lookup>();
  std::thread([lookup, host = peer.host, port = std::to_string(*peer.port)] {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* found = nullptr;
    lookup->status = ::getaddrinfo(host.c_str(), port.c_str(), &hints, &found);
    if (lookup->status == 0) lookup->addresses.reset(found, ::freeaddrinfo);
    lookup->done.cancel();
  }).detach();
  while (!lookup->done.cancelled()) CCTL_CHECK(awaitEvents(lookup->done.fd(), POLLIN, patience));
  if (lookup->status != 0) return fail(Code::kUnreachable, "{}", ::gai_strerror(lookup->status));
  return lookup->addresses;
}

Result<Fd> connectToAddress(const addrinfo& address, const Patience& patience) {
  Fd socket(::socket(address.ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  int error =
      socket && ::connect(socket.get(), address.ai_addr, address.ai_addrlen) == 0 ? 0 : errno;
  if (error == EINPROGRESS) {
    CCTL_CHECK(awaitEvents(socket.get(), POLLOUT, patience));
    socklen_t size = sizeof error;
    ::getsockopt(socket.get(), SOL_SOCKET, SO_ERROR, &error, &size);
  }
  if (error != 0) return fail(Code::kUnreachable, "{}", std::generic_category().message(error));
  return socket;
}

// Each address but the last gets half of the remaining time, so that a silent one hides no other.
Result<Fd> connectToHost(const Authority& peer, const Patience& patience) {
  CCTL_TRY(const Addresses addresses, resolveAddresses(peer, patience));
  const addrinfo* address = addresses.get();
  for (; address->ai_next != nullptr; address = address->ai_next) {
    const Millis share(patience.deadline.pollTimeout(10'000) / 2);
    if (auto socket = connectToAddress(*address, {Deadline::in(share), patience.cancel}))
      return socket;
  }
  return connectToAddress(*address, patience);
}

// The request line and the headers that every request has. `proxy` is the one that reads them.
std::string requestStart(std::string_view method, std::string_view target, const Authority& host,
                         const std::optional<Proxy>& proxy) {
  std::string bytes = fmt::format("{} {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: clusterctl/{}\r\n",
                                  method, target, host.text(), kVersion);
  if (proxy && !proxy->authorization.empty())
    bytes += fmt::format("Proxy-Authorization: {}\r\n", proxy->authorization);
  return bytes;
}

Result<std::string> requestBytes(const ClientRequest& request, const Url& url,
                                 const std::optional<Proxy>& proxy) {
  std::string bytes =
      proxy && !url.tls
          ? requestStart(request.method, originOf(url) + url.target, url.authority, proxy)
          : requestStart(request.method, url.target, url.authority, std::nullopt);
  for (const auto& [name, value] : request.headers) {
    if ((name + value).find_first_of("\r\n") != std::string::npos)
      return fail(Code::kBadInput, "a header contains a line break");
    bytes += fmt::format("{}: {}\r\n", name, value);
  }
  if (!request.body.empty() || (request.method != "GET" && request.method != "HEAD"))
    bytes += fmt::format("Content-Length: {}\r\n", request.body.size() + request.rest_size);
  return bytes + "\r\n" + request.body;
}

Error afterSending(Error error) {
  if (error.code == Code::kUnreachable) error.code = Code::kUnknownOutcome;
  return error;
}

Result<void> readResponse(Channel& channel, std::string& input, Parser& parser,
                          const Patience& patience, const Client::OnBody& on_body,
                          uint64_t body_limit) {
  ParsedMessage& message = parser.message();
  for (;;) {
    if (const auto failure = parser.parse(input))
      return fail(Code::kUnknownOutcome, "{}", failure->reason);
    if (on_body && message.status / 100 == 2 && !message.body.empty())
      CCTL_CHECK(on_body(std::exchange(message.body, {})));
    if (message.body.size() > body_limit)
      return fail(Code::kUnknownOutcome, "the response exceeds {} bytes", body_limit);
    if (parser.isDone()) return {};
    CCTL_TRY(const bool is_open, channel.read(input, patience).transform_error(afterSending));
    if (is_open) continue;
    parser.endOfInput();
    if (!parser.isDone())
      return fail(Code::kUnknownOutcome, "the connection closed before the response was complete");
  }
}

// Skips interim responses.
Result<std::unique_ptr<Parser>> readFinalResponse(Channel& channel, std::string& input,
                                                  Parser::Kind kind, const Patience& patience,
                                                  const Client::OnBody& on_body,
                                                  uint64_t body_limit) {
  for (;;) {
    auto parser = Parser::create(kind, kResponseHeaderLimit, UINT64_MAX);
    CCTL_CHECK(readResponse(channel, input, *parser, patience, on_body, body_limit));
    if (parser->message().status / 100 != 1) return parser;
  }
}

// Asks the proxy to relay the connection to `server` (RFC 9110, 9.3.6).
Result<void> openTunnel(Channel& channel, const Authority& server, const Proxy& proxy,
                        const Patience& patience) {
  CCTL_CHECK(
      channel.write(requestStart("CONNECT", server.text(), server, proxy) + "\r\n", patience));
  std::string input;
  const auto reply =
      readFinalResponse(channel, input, Parser::Kind::kResponseToHead, patience, {}, 0);
  if (!reply && reply.error().code != Code::kUnknownOutcome) return fail(reply.error());
  if (!reply) return fail(Code::kUnreachable, "{}", reply.error().message);
  const int status = (*reply)->message().status;
  if (status / 100 == 2) return {};
  return fail(Code::kUnreachable, "the proxy refused the tunnel with status {} {}", status,
              reasonPhrase(status));
}

}  // namespace

Result<TlsContext> Client::tlsContext() {
  const std::lock_guard lock(mutex_);
  if (!tls_) {
    CCTL_TRY(tls_, clientTlsContext(options_.tls));
  }
  return tls_;
}

Result<Channel> Client::channelTo(const Url& url, const std::optional<Proxy>& proxy,
                                  const Patience& patience) {
  {
    const std::lock_guard lock(mutex_);
    std::erase_if(idle_, [](const auto& one) {
      pollfd closed{one.second.channel.fd(), POLLIN, 0};
      return one.second.expires.passed() || ::poll(&closed, 1, 0) != 0;
    });
    if (auto idle = idle_.extract(originOf(url))) return std::move(idle.mapped().channel);
  }
  CCTL_TRY(const TlsContext context, url.tls ? tlsContext() : TlsContext());
  const Authority server{url.authority.host, url.port()};
  CCTL_TRY(Fd socket, connectToHost(proxy ? proxy->authority : server, patience));
  Channel channel(std::move(socket));
  if (proxy && url.tls) CCTL_CHECK(openTunnel(channel, server, *proxy, patience));
  if (context) CCTL_CHECK(channel.connectTls(context, url.authority.host, patience));
  return channel;
}

Result<Response> Client::send(const ClientRequest& request, Deadline deadline,
                              const CancelToken* cancel, const OnBody& on_body) {
  CCTL_TRY(const Url url, parseUrl(request.url));
  CCTL_TRY(const std::optional<Proxy> proxy, proxyFor(url, options_.proxies));
  CCTL_TRY(const std::string bytes, requestBytes(request, url, proxy));
  const std::string origin = originOf(url);
  const std::string route =
      proxy ? origin + " through the proxy " + proxy->authority.text() : origin;
  const Patience patience{deadline, cancel, options_.silence};
  Result<Channel> channel = channelTo(url, proxy, {deadline, cancel, options_.connect_silence});
  if (!channel) {
    if (channel.error().code == Code::kTimeout) channel.error().code = Code::kUnreachable;
    return fail(channel.error().context(route));
  }
  Result<void> sent = channel->write(bytes, patience);
  while (sent && request.rest) {
    CCTL_TRY(const std::string part, request.rest());
    if (part.empty()) break;
    sent = channel->write(part, patience);
  }
  // A server that refuses a long body answers, and closes the connection before the body's end.
  if (!sent && sent.error().code != Code::kUnreachable) return fail(sent.error().context(route));

  const auto kind =
      request.method == "HEAD" ? Parser::Kind::kResponseToHead : Parser::Kind::kResponse;
  std::string input;
  const auto read =
      readFinalResponse(*channel, input, kind, patience, on_body, options_.body_limit);
  if (!read) return fail(read.error().context(route));
  Parser& parser = **read;

  if (sent && parser.keepsAlive() && input.empty()) {
    const std::lock_guard lock(mutex_);
    idle_.emplace(origin, Idle{std::move(*channel), Deadline::in(kIdleLifetime)});
  }
  ParsedMessage& message = parser.message();
  return Response{message.status, std::move(message.headers), std::move(message.body)};
}

}  // namespace cctl::http
