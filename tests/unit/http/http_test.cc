// The client and the server against each other on loopback, and the server against raw bytes.
#include <doctest/doctest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include "base/subprocess.h"
#include "base/temp_dir.h"
#include "http/client.h"
#include "http/request.h"
#include "http/server.h"

namespace cctl::http {
namespace {

Deadline generous() { return Deadline::in(Millis(60'000)); }
bool awaitToken(const CancelToken& token) {
  return awaitEvents(token.fd(), POLLIN, {generous(), nullptr}).has_value();
}

Response echo(const Request& request, const CancelToken& /*gone*/) {
  return {200, {}, fmt::format("<{} {} {}>", request.method, request.target, request.body)};
}

std::unique_ptr<Server> started(Handler handler, ServerOptions options = {}) {
  auto server = Server::start(std::move(options), std::move(handler));
  REQUIRE_MESSAGE(server, server.error().message);
  return std::move(*server);
}

std::string urlOf(const Server& server) {
  return fmt::format("http://127.0.0.1:{}/x", server.port());
}

class RawClient {
 public:
  RawClient(const Server& server, std::string_view bytes) : channel_(connected(server.port())) {
    (void)channel_.write(bytes, {generous(), nullptr});  // the server may have refused already
  }
  void stopSending() { ::shutdown(channel_.fd(), SHUT_WR); }
  std::string readToEnd() {
    std::string all;
    while (channel_.read(all, {generous(), nullptr}).value_or(false)) continue;
    return all;
  }

 private:
  static Fd connected(uint16_t port) {
    Fd socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    const sockaddr_in address{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
    REQUIRE(::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) ==
            0);
    return socket;
  }
  Channel channel_;
};

TEST_CASE("the client reuses its connection") {
  const auto server = started([](const Request& request, const CancelToken&) {
    thread_local int requests = 0;
    return Response{201, {{"X-Count", std::to_string(++requests)}}, request.body};
  });
  Client client;
  for (const std::string count : {"1", "2"}) {
    const auto response = client.send({"POST", urlOf(*server), {}, "hello"}, generous());
    REQUIRE(response);
    CHECK(response->status == 201);
    CHECK(response->body == "hello");
    CHECK(findHeader(response->headers, "x-count") == count);
  }
}

TEST_CASE("a stream arrives in parts, and the handler learns that the client left") {
  CancelToken noticed;
  const auto server = started([&](const Request&, const CancelToken& gone) {
    return Response{200, {}, "", [&](const BodyWriter& write) {
                      while (write("first")) continue;
                      if (awaitToken(gone)) noticed.cancel();
                    }};
  });
  const auto response = Client().send(
      {"GET", urlOf(*server)}, generous(), nullptr,
      [](std::string_view part) -> Result<void> { return fail(Code::kConflict, "got {}", part); });
  REQUIRE(!response);
  CHECK(response.error().message.contains("got f"));
  CHECK(awaitToken(noticed));
}

TEST_CASE("a streamed request has no size limit, and its unread rest is no request") {
  ServerOptions options;
  options.streams_body = [](const std::string& method, const std::string&) {
    return method == "PUT";
  };
  const auto count = [](const Request& request, const CancelToken&) -> Response {
    if (request.target != "/x") return {403};
    for (size_t size = 0;;) {
      const Result<std::string> part = request.read_body();
      if (!part) return {400};
      if (part->empty()) return {200, {}, std::to_string(size)};
      size += part->size();
    }
  };
  const auto server = started(count, options);
  int parts = 100;
  const BodyReader rest = [&] { return std::string(parts-- > 0 ? 10'000 : 0, 'x'); };
  CHECK(Client()
            .send({"PUT", urlOf(*server), {}, "head", rest, 1'000'000}, generous())
            .value()
            .body == "1000004");

  const std::string head = " HTTP/1.1\r\nHost: a\r\nContent-Length: 100000\r\n";
  CHECK(RawClient(*server, "POST /x" + head + "\r\n").readToEnd().starts_with("HTTP/1.1 413"));
  const std::string refused =
      RawClient(*server, "PUT /y" + head + "Expect: 100-continue\r\n\r\n").readToEnd();
  CHECK(refused.starts_with("HTTP/1.1 403"));
  CHECK(refused.contains("Connection: close"));
  RawClient cut(*server, "PUT /x" + head + "\r\npart");
  cut.stopSending();
  CHECK(cut.readToEnd().starts_with("HTTP/1.1 400"));
}

TEST_CASE("the client gives up on a silent server without a deadline") {
  const auto server = started([](const Request&, const CancelToken& gone) {
    awaitToken(gone);
    return Response{};
  });
  const auto response =
      Client({.silence = Millis(20)}).send({"GET", urlOf(*server)}, Deadline::never());
  REQUIRE(!response);
  CHECK(response.error().code == Code::kTimeout);
}

TEST_CASE("the client can be cancelled, and reports a closed port without the path") {
  CancelToken cancel;
  auto server = started([&](const Request&, const CancelToken& gone) {
    cancel.cancel();
    awaitToken(gone);
    return Response{};
  });
  const std::string url = urlOf(*server) + "/secret";
  CHECK(Client().send({"GET", url}, generous(), &cancel).error().code == Code::kCancelled);

  // Bound but not listening, so that no other process can take the port.
  const Fd reserved(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
  socklen_t size = sizeof address;
  REQUIRE(::bind(reserved.get(), reinterpret_cast<sockaddr*>(&address), size) == 0);
  REQUIRE(::getsockname(reserved.get(), reinterpret_cast<sockaddr*>(&address), &size) == 0);
  const auto refused = Client().send(
      {"GET", fmt::format("http://127.0.0.1:{}/secret", ntohs(address.sin_port))}, generous());
  REQUIRE(!refused);
  CHECK(refused.error().code == Code::kUnreachable);
  CHECK(!refused.error().message.contains("secret"));
}

TEST_CASE("TLS verifies the issuer and the name") {
  const auto directory = TempDir::create("http-test");
  REQUIRE(directory);
  const auto certify = [&](const std::string& name) {
    TlsFiles files{directory->path() + "/" + name + ".crt",
                   directory->path() + "/" + name + ".key"};
    const auto made = runSubprocess(
        {{"openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext",
          "subjectAltName=" + name, "-out", files.certificate, "-keyout", files.key},
         ""},
        generous());
    REQUIRE((made && made->exit_status == 0));
    return files;
  };
  const auto fetch = [](const TlsFiles& served, const std::string& ca) {
    ServerOptions options;
    options.tls = served;
    const auto server = started(echo, options);
    const std::string url = fmt::format("https://127.0.0.1:{}/", server->port());
    return Client(ClientOptions{TlsFiles{"", "", ca}})
        .send({"POST", url, {}, std::string(50'000, 'x')}, generous());
  };
  const TlsFiles right = certify("IP:127.0.0.1");
  const TlsFiles other = certify("DNS:other.invalid");
  const auto response = fetch(right, right.certificate);
  REQUIRE(response);
  CHECK(response->body == "<POST / " + std::string(50'000, 'x') + ">");
  CHECK(fetch(right, "").error().code == Code::kRefused);
  CHECK(fetch(other, other.certificate).error().code == Code::kRefused);
  CHECK(serverTlsContext({right.certificate, other.key}).error().code == Code::kBadInput);
}

TEST_CASE("the server answers pipelined and chunked requests") {
  const auto server = started(echo);
  const std::string answer =
      RawClient(
          *server,
          "POST /a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\n"
          "\r\nHEAD /b HTTP/1.1\r\nHost: a\r\n\r\nGET /c HTTP/1.0\r\n\r\n")
          .readToEnd();
  CHECK(answer.contains("<POST /a hi>"));
  CHECK(!answer.contains("/b"));
  CHECK(answer.ends_with("<GET /c >"));
}

TEST_CASE("a last chunk that arrives byte by byte does not abort the process") {
  for (const std::string chunks : {"", "1\r\nx\r\n"}) {
    const auto parser = Parser::create(Parser::Kind::kRequest, 1'000, 1'000);
    std::string input;
    for (const char byte :
         "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks + "0\r\n\r\n")
      REQUIRE(!parser->parse(input += byte));
    CHECK(parser->isDone());
  }
}

TEST_CASE("the server refuses ambiguous and oversized requests, and closes the connection") {
  const auto server = started(echo);
  const std::string post = "POST / HTTP/1.1\r\nHost: a\r\n";
  std::string many_headers = post;
  for (int i = 0; i < 4'000; ++i) many_headers += "X-Many: 1234\r\n";
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"400", "nonsense\r\n\r\n"},
      {"400", "GET / HTTP/1.1\r\n\r\n"},
      {"400", "GET / HTTP/1.0\r\nHost: a b\r\n\r\n"},
      {"400", "GET ftp://a/ HTTP/1.0\r\n\r\n"},
      {"400", post + "Host: b\r\n\r\n"},
      {"414", "GET /" + std::string(40'000, 'x') + " HTTP/1.0\r\n\r\n"},
      {"400", post + "Content-Length: 1\r\nContent-Length: 2\r\n\r\nab"},
      {"400", post + "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n"},
      {"400", post + "Transfer-Encoding: chunked\r\nContent-Length: 3\r\n\r\n0\r\n\r\n"},
      {"400", post + "Transfer-Encoding: gzip\r\n\r\n"},
      {"400", post + "Content-Length: -1\r\n\r\n"},
      {"400", post + "Transfer-Encoding: chunked\r\n\r\nzz\r\n"},
      {"413", post + "Content-Length: 1000000\r\n\r\n"},
      {"413", post + "Transfer-Encoding: chunked\r\n\r\nfffff\r\n"},
      {"431", post + "X-Long: " + std::string(40'000, 'x') + "\r\n\r\n"},
      {"431", many_headers + "\r\n"},
      {"431", post + "Transfer-Encoding: chunked\r\n\r\n1;" + std::string(60'000, 'x')},
  };
  for (const auto& one : cases) {
    CAPTURE(one.second.substr(0, 80));
    const std::string answer =
        RawClient(*server, one.second + "GET / HTTP/1.1\r\n\r\n").readToEnd();
    CHECK(answer.substr(0, 12) == "HTTP/1.1 " + one.first);
    CHECK(!answer.contains("<GET"));
  }
}

TEST_CASE("a request that never ends times out") {
  ServerOptions options;
  options.limits.request = Millis(300);
  const auto server = started(echo, options);
  const std::string answer = RawClient(*server, "GET / HTTP/1.1\r\nX-Slow: ").readToEnd();
  // It is empty if even the first byte came too late.
  CHECK((answer.empty() || answer.starts_with("HTTP/1.1 408")));
}

TEST_CASE("slow clients are evicted, and only busy connections cause a refusal") {
  ServerOptions options;
  options.limits.connections = 1;
  options.limits.request = Millis(600'000);
  CancelToken busy;
  const auto server = started(
      [&](const Request&, const CancelToken& gone) {
        busy.cancel();
        awaitToken(gone);
        return Response{};
      },
      options);
  RawClient slow(*server, "GET / HT");
  const RawClient served(*server, "GET / HTTP/1.0\r\n\r\n");
  REQUIRE(awaitToken(busy));
  CHECK(slow.readToEnd().empty());
  CHECK(RawClient(*server, "").readToEnd().starts_with("HTTP/1.1 503"));
}

TEST_CASE("the server dates its responses, and takes the host from an absolute target") {
  const auto server = started([](const Request& request, const CancelToken&) {
    return Response{200, {}, findHeader(request.headers, "host").value_or("") + request.target};
  });
  const std::string answer =
      RawClient(*server,
                "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n"
                "GET HTTP://Right:81?q HTTP/1.1\r\nHost: wrong\r\nConnection: close\r\n\r\n")
          .readToEnd();
  CHECK(answer.starts_with("HTTP/1.1 204"));
  CHECK(answer.ends_with("\r\nright:81/?q"));
  std::tm date{};
  const char* rest =
      ::strptime(answer.c_str() + answer.find("\r\n"), " Date: %a, %d %b %Y %T GMT", &date);
  CHECK((rest != nullptr && *rest == '\r'));
}

TEST_CASE("a client that only stops sending gets its response, unless its place is needed") {
  ServerOptions options;
  options.limits.connections = 2;
  CancelToken busy;
  CancelToken released;
  const auto server = started(
      [&](const Request& request, const CancelToken& gone) {
        if (request.target == "/wait") busy.cancel();
        if (request.target == "/wait") awaitToken(released);
        if (request.target == "/forever") awaitToken(gone);
        return Response{200, {}, gone.cancelled() ? "false" : "true"};
      },
      options);
  RawClient patient(*server, "GET /wait HTTP/1.0\r\n\r\n");
  REQUIRE(awaitToken(busy));
  patient.stopSending();
  // The server takes its events in order, so it has seen the half close when it answers this.
  CHECK(RawClient(*server, "GET / HTTP/1.0\r\n\r\n").readToEnd().ends_with("true"));
  released.cancel();
  CHECK(patient.readToEnd().ends_with("true"));

  for (int left = 0; left < 2; ++left)
    RawClient(*server, "GET /forever HTTP/1.0\r\n\r\n").stopSending();
  const Deadline deadline = generous();
  while (!RawClient(*server, "GET / HTTP/1.0\r\n\r\n").readToEnd().ends_with("true"))
    REQUIRE_FALSE(deadline.passed());
}

TEST_CASE("a read that the server's stop interrupts is no success") {
  CancelToken busy;
  auto server = started([&](const Request&, const CancelToken& gone) {
    busy.cancel();
    awaitToken(gone);
    return Response{};
  });
  RawClient client(*server, "GET / HTTP/1.0\r\n\r\n");
  REQUIRE(awaitToken(busy));
  server.reset();
  CHECK(client.readToEnd().starts_with("HTTP/1.1 503"));
}

TEST_CASE("no_proxy takes domains, addresses and networks") {
  const auto proxy_of = [](const std::string& host, const std::string& no_proxy) {
    return proxyFor(parseUrl("http://" + host).value(), {"proxy", "", no_proxy}).value();
  };
  const std::string list = "Example.com, .inside,10.1.0.0/16 fd00::/8,192.0.2.1";
  for (const char* host :
       {"example.com", "a.example.com.", "inside", "10.1.2.3", "[fd00::1]", "192.0.2.1:81"})
    CHECK_MESSAGE(!proxy_of(host, list), host);
  for (const char* host : {"badexample.com", "inside.org", "10.2.0.1", "[fe00::1]", "192.0.2.11"})
    CHECK_MESSAGE(proxy_of(host, list), host);
  CHECK(!proxy_of("a", "*"));
  CHECK(proxy_of("a", "").value().authority.text() == "proxy:1080");
  const auto refused = proxyFor(parseUrl("https://a").value(), {"", "socks5://u:secret@proxy"});
  CHECK(refused.error().message == "https_proxy: only a proxy with an http:// URL is supported");
}

TEST_CASE("a handler that throws causes a 500") {
  const auto server = started(
      [](const Request&, const CancelToken&) -> Response { throw std::runtime_error("broken"); });
  CHECK(Client().send({"GET", urlOf(*server)}, generous()).value().status == 500);
}

TEST_CASE("URLs and request targets") {
  const Url url = parseUrl("https://[::1]:8443?a=1#b").value();
  CHECK(url.authority.host == "::1");
  CHECK(url.port() == 8443);
  CHECK(url.target == "/?a=1");
  for (const char* bad : {"ftp://a/", "http://", "http://a:99999/", "http://u:p@a/", "http://a/ b"})
    CHECK_MESSAGE(!parseUrl(bad), bad);

  const RequestTarget target = parseRequestTarget("/a/b%2Bc?x=1+2&y&z=%3D").value();
  CHECK(target.path == std::vector<std::string>{"a", "b+c"});
  CHECK(target.query == Headers{{"x", "1 2"}, {"y", ""}, {"z", "="}});
  for (const char* bad :
       {"a", "//a", "/a/", "/../a", "/%2e%2e/a", "/a%2fb", "/a%5cb", "/a%00", "/a%2", "/?a=%zz"})
    CHECK_MESSAGE(!parseRequestTarget(bad), bad);
}

}  // namespace
}  // namespace cctl::http
