#include "ops/ingress/page_visits.h"

#include <algorithm>

#include "base/split.h"
#include "ops/core/probe.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/page_report.h"
#include "ops/ingress/proxy_counts.h"
#include "protocol/logs.h"

namespace cctl::ops {
namespace {

constexpr int kPageLogLines = 15;
constexpr size_t kLongestPageLogLine = 500;

// For a wildcard, it has a name that no other route takes.
std::string urlToVisit(const IngressRecord& record, const HttpRoute& route) {
  std::string url = urlOf(record, route);
  if (!isWildcardHost(route.host)) return url;
  std::string label = "www";
  for (int i = 2;
       std::ranges::count(record.routes, label + route.host.substr(1), &HttpRoute::host) > 0; ++i)
    label = fmt::format("www{}", i);
  return url.replace(url.find('*'), 1, label);
}

// Asks the first proxy that works. After a timeout it tries no other, which bounds the wait.
Result<protocol::VisitReply> askForPages(Operation& operation,
                                         const protocol::VisitRequest& request) {
  Result<protocol::VisitReply> reply = fail(Code::kUnreachable, "no proxy is reachable");
  const Timer patience(operation.runtime(), protocol::kLongestVisit);
  for (const HostName& proxy : proxyHostsOf(operation.inventory())) {
    if (reply || patience.passed()) break;
    if (operation.deaf.contains(proxy)) continue;
    operation.fleet.begin({proxy}, Need::kShim);
    if (operation.fleet.await(proxy))
      reply = askHost<protocol::VisitReply>(operation.fleet, proxy, request, operation.cancel);
  }
  return reply;
}

// With the instance's secrets hidden. Empty if the log cannot be read.
std::vector<std::string> lastLinesBehind(Operation& operation, const protocol::PageAnswer& answer) {
  const HostName name(answer.host);
  if (operation.inventory().findHost(name) == nullptr) return {};
  operation.fleet.begin({name}, Need::kShim);
  const Result<HostConnection*> host = operation.fleet.await(name);
  if (!host) return {};
  protocol::LogsRequest request;
  request.instance = {answer.service, answer.index};
  request.lines = kPageLogLines;
  request.masked = true;
  std::string text;
  std::ignore =
      (*host)->shim->call<protocol::Empty>(request, Deadline::in(kRequestTimeout), operation.cancel,
                                           [&](const protocol::Frame& frame, ShimClient::Upload&) {
                                             if (frame.kind == protocol::FrameKind::kData)
                                               text += frame.payload;
                                             return Result<void>();
                                           });
  std::vector<std::string> lines;
  for (const std::string_view line : splitAt(text, "\n"))  // TIME STREAM TEXT
    if (const size_t blank = line.find(' ', line.find(' ') + 1); blank != std::string_view::npos)
      lines.emplace_back(line.substr(blank + 1, kLongestPageLogLine));
  return lines;
}

void reportPages(Operation& operation, const std::string& service, bool is_stopped,
                 const protocol::VisitRequest& request) {
  const Result<protocol::VisitReply> reply = askForPages(operation, request);
  bool has_shown_log = false;
  for (size_t i = 0; i < request.urls.size(); ++i) {
    if (!reply || i >= reply->pages.size()) {
      operation.events.step(service, fmt::format("{} was not checked: {}", request.urls[i],
                                                 reply ? "the pages before it took too long"
                                                       : reply.error().message));
      continue;
    }
    VisitedPage page{.service = service,
                     .url = request.urls[i],
                     .answer = reply->pages[i],
                     .is_stopped = is_stopped};
    if (page.answer.status >= 500 && !has_shown_log)
      page.log = lastLinesBehind(operation, page.answer);
    has_shown_log |= !page.log.empty();
    operation.events.onEvent(reportOfPage(page));
  }
}

}  // namespace

std::vector<std::string> visitPages(Operation& operation, const IngressRecord& record,
                                    const ServiceName& service) {
  std::vector<std::string> urls;
  protocol::VisitRequest request;
  for (const HttpRoute& route : record.routes) {
    if (route.service != service.str() || !route.redirect_to.empty()) continue;
    urls.push_back(urlOf(record, route));
    // The masters are installed after the ingress, which has their route.
    if (route.master.empty()) request.urls.push_back(urlToVisit(record, route));
  }
  if (!request.urls.empty() && !operation.isCancelled())
    reportPages(operation, service.str(), std::ranges::count(record.stopped, service.str()) > 0,
                request);
  return urls;
}

}  // namespace cctl::ops
