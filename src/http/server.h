// An HTTP/1.1 server with one thread per connection, so handlers may block.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include "http/channel.h"
#include "http/message.h"

namespace cctl::http {

struct ServerLimits {
  uint32_t header = 16u << 10u;  // bytes; beyond it: 414 or 431
  uint64_t body = 64u << 10u;    // bytes; beyond it: 413
  // At this limit, a new connection replaces the one that has waited longest for a request, or
  // whose client has stopped sending. If there is none, the new one is refused with 503.
  size_t connections = 512;
  Millis request{10'000};    // from the first byte of a request to its last; beyond it: 408
  Millis idle{60'000};       // between requests
  Millis write{30'000};      // for the client to take a response, or one part of a stream
  Millis body_part{30'000};  // for the client to send more of a streamed body
  Millis streamed_body = std::chrono::hours(1);  // and all of it
};

struct ServerOptions {
  std::string address = "127.0.0.1";  // an IP address
  uint16_t port = 0;                  // 0: any free port
  TlsFiles tls{};                     // without a certificate: plain HTTP
  ServerLimits limits{};
  Headers headers{};  // added to every response
  // Formats the server's own errors. Without it, they are plain text.
  std::function<Response(int status, const std::string& reason)> refusal{};
  // The handler of such a request is called after the header, and must limit the body itself.
  StreamsBody streams_body{};
  int listener =
      -1;  // a listening socket to use in place of `address` and `port`; it is duplicated
  bool keeps_alive = true;  // false: every response ends its connection
};

// `gone` is set when the connection is lost or the server stops. A client that closes it in order
// is noticed only by writing, so a stream must write regularly. `gone` stays valid until the
// response has been sent. See requestOf() for the form of the request.
using Handler = std::function<Response(const Request& request, const CancelToken& gone)>;

class Server {
 public:
  [[nodiscard]] static Result<std::unique_ptr<Server>> start(ServerOptions options,
                                                             Handler handler);
  // Waits for the handlers to return.
  ~Server();
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  uint16_t port() const { return port_; }
  // Accepts no further connection, and waits for the open ones to end.
  void finish(Deadline deadline);

 private:
  class Connection;
  Server(ServerOptions options, Handler handler);
  void acceptConnections();
  void acceptOne();
  bool makeRoom();

  const ServerOptions options_;
  const Handler handler_;
  TlsContext tls_;
  Fd listener_;
  Fd events_;  // an epoll set of the listener, `closing_` and the connections
  uint16_t port_ = 0;
  CancelToken closing_;                                     // ends `acceptor_`
  CancelToken stopping_;                                    // interrupts the connections
  std::map<int, std::unique_ptr<Connection>> connections_;  // by descriptor; only for `acceptor_`
  std::thread acceptor_;
};

}  // namespace cctl::http
