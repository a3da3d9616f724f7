#include "ops/ingress/page_report.h"

#include "base/url.h"

namespace cctl::ops {
namespace {

bool redirectsToMissingHttps(const VisitedPage& page) {
  const Result<Url> from = parseUrl(page.url), to = parseUrl(page.answer.location);
  return page.answer.status / 100 == 3 && from && to && !from->tls && to->tls &&
         from->authority.host == to->authority.host;
}

// Empty if there is nothing to do.
std::string adviceOnPage(const VisitedPage& page) {
  const protocol::PageAnswer& answer = page.answer;
  if (redirectsToMissingHttps(page))
    return "this route has no certificate, so turn off the program's redirect to HTTPS, unless a "
           "balancer provides that";
  if (page.is_stopped || (answer.status != 0 && answer.status < 500)) return "";
  if (answer.host.empty())
    return fmt::format("see 'clusterctl status {0}' and 'clusterctl logs {0}'", page.service);
  return fmt::format(
      "this version stays deployed, so find the cause with 'clusterctl logs {}', fix it, and "
      "deploy again",
      answer.service);
}

std::string describePageAnswer(const VisitedPage& page) {
  const protocol::PageAnswer& answer = page.answer;
  if (answer.status == 0) return "gave no answer within " + formatDuration(protocol::kLongestVisit);
  std::string text = fmt::format("answers {}", answer.status);
  // The query of a login page may have a token.
  if (answer.status / 100 == 3 && !answer.location.empty())
    text += ", a redirect to " + answer.location.substr(0, answer.location.find_first_of("?#"));
  if (answer.status == 400)
    text += "; the program may not accept this host name, as with Django's ALLOWED_HOSTS";
  if (page.is_stopped) text += ", and the service is stopped";
  return text;
}

}  // namespace

OpEvent reportOfPage(const VisitedPage& page) {
  const std::string advice = adviceOnPage(page);
  std::string text = fmt::format("{} {}", page.url, describePageAnswer(page));
  if (!advice.empty()) text += "; " + advice;
  if (!page.log.empty())
    text += fmt::format("; the log of {}/{} ends with:", page.answer.service, page.answer.index);
  return {.kind = advice.empty() ? OpEventKind::kStep : OpEventKind::kWarning,
          .subject = page.service,
          .text = text,
          .details = page.log};
}

}  // namespace cctl::ops
