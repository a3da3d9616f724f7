#include "shim/control/page_visit.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <array>
#include <cerrno>

#include "base/url.h"
#include "model/core/route.h"
#include "shim/ingress/proxy_config.h"
#include "shim/supervise/http_response.h"

namespace cctl::shim {
namespace {

// The body is read within these limits, because many servers log an early close as an error.
constexpr size_t kMostPageBytes = 1U << 20U;
constexpr Millis kPageBodyWait{500};
constexpr size_t kLongestLocation = 300;

Result<std::string> requestForPage(const std::string& text) {
  CCTL_TRY(const Url url, parseUrl(text));
  CCTL_TRY(const std::string host, parseRouteHost(url.authority.host));
  CCTL_TRY(const std::string path, parseRoutePath(url.target));
  return fmt::format(
      "GET {} HTTP/1.1\r\nHost: {}\r\nUser-Agent: clusterctl-deploy\r\nAccept: text/html,*/*\r\n"
      "X-Forwarded-Proto: {}\r\nConnection: close\r\n\r\n",
      path, host, url.tls ? "https" : "http");
}

Result<Fd> sendToProxy(const std::string& path, const std::string& request) {
  sockaddr_un address{AF_UNIX, {}};
  path.copy(address.sun_path, sizeof address.sun_path - 1);
  Fd socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!socket ||
      ::connect(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 ||
      ::send(socket.get(), request.data(), request.size(), MSG_NOSIGNAL) < 0)
    return failErrno(errno, "cannot connect to the proxy");
  return socket;
}

class PageVisit final : public Request {
 public:
  PageVisit(EventLoop& loop, std::string path, std::vector<std::string> requests,
            OnPageAnswer on_answer, Responder responder)
      : loop_(loop),
        path_(std::move(path)),
        requests_(std::move(requests)),
        on_answer_(std::move(on_answer)),
        responder_(std::move(responder)) {
    step_ = loop_.after(Millis(0), [this] { askNext(); });
    deadline_ = loop_.after(protocol::kLongestVisit, [this] {
      endPage();
      finish(reply_);
    });
  }

 private:
  void askNext() {
    const std::vector<protocol::PageAnswer>& pages = reply_.pages;
    if (pages.size() == requests_.size() || (!pages.empty() && pages.back().status == 0))
      return finish(reply_);
    Result<Fd> socket = sendToProxy(path_, requests_[pages.size()]);
    if (!socket) return finish(fail(socket.error()));
    socket_ = std::move(*socket);
    watch_ = loop_.watch(socket_.get(), EPOLLIN, [this](uint32_t) { receive(); });
  }

  void receive() {
    std::array<char, 64U << 10U> buffer;
    const ssize_t got = ::recv(socket_.get(), buffer.data(), buffer.size(), 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (got > 0) received_.append(buffer.data(), static_cast<size_t>(got));
    const auto go_on = [this] {
      endPage();
      askNext();
    };
    if (got <= 0 || received_.size() >= kMostPageBytes) return go_on();
    if (!step_.pending() && !parseHttpResponse(received_).head.empty())
      step_ = loop_.after(kPageBodyWait, go_on);
  }

  void endPage() {
    step_.reset();
    watch_.reset();
    socket_.reset();
    const HttpResponse response = parseHttpResponse(std::exchange(received_, {}));
    protocol::PageAnswer& page = reply_.pages.emplace_back();
    page.status = response.status;
    page.location = httpHeaderOf(response.head, "location").substr(0, kLongestLocation);
    if (page.status != 0) on_answer_(httpHeaderOf(response.head, kVisitedServerHeader), page);
  }

  // Replies to the request, and destroys this object.
  void finish(Result<protocol::VisitReply> reply) {
    answer<protocol::VisitReply>(responder_)(std::move(reply));
  }

  EventLoop& loop_;
  const std::string path_;
  const std::vector<std::string> requests_;
  const OnPageAnswer on_answer_;
  const Responder responder_;
  protocol::VisitReply reply_;
  std::string received_;
  Fd socket_;
  Watch watch_;
  Timer step_;
  Timer deadline_;
};

}  // namespace

KeptRequest beginVisit(EventLoop& loop, const std::string& socket,
                       const protocol::VisitRequest& request, OnPageAnswer on_answer,
                       const Responder& responder) {
  std::vector<std::string> requests;
  for (const std::string& url : request.urls) {
    Result<std::string> text = requestForPage(url);
    if (!text) return reject(responder, text.error());
    requests.push_back(std::move(*text));
  }
  return std::make_shared<PageVisit>(loop, socket, std::move(requests), std::move(on_answer),
                                     responder);
}

}  // namespace cctl::shim
