#include "http/download.h"

#include "base/url.h"

namespace cctl::http {
namespace {

constexpr int kMostRedirects = 10;
constexpr Millis kLongestStall{60'000};

// A download changes nothing, so one that was cut off can simply be repeated.
Error asTransient(Error error) {
  if (error.code == Code::kUnknownOutcome || error.code == Code::kTimeout)
    error.code = Code::kUnreachable;
  return error;
}

std::string redirectTarget(const Url& from, const std::string& location) {
  if (location.starts_with("//")) return "https:" + location;
  if (location.find("://") < location.find('?')) return location;
  const std::string origin = "https://" + from.authority.text();
  if (location.starts_with('/')) return origin + location;
  const std::string path = from.target.substr(0, from.target.find('?'));
  return origin + (location.starts_with('?') ? path : path.substr(0, path.rfind('/') + 1)) +
         location;
}

}  // namespace

Result<void> download(std::string url, const Client::OnBody& on_body, Deadline deadline,
                      const CancelToken* cancel) {
  ClientOptions options;
  options.proxies = proxiesFromEnvironment();
  options.connect_silence = options.silence = kLongestStall;
  Client client(std::move(options));
  for (int redirects = 0; redirects <= kMostRedirects; ++redirects) {
    CCTL_TRY(const Url parsed, parseUrl(url));
    const std::string server = parsed.authority.text();
    if (!parsed.tls) return fail(Code::kBadInput, "the URL of {} does not use HTTPS", server);
    CCTL_TRY(const Response response,
             client.send({"GET", url}, deadline, cancel, on_body).transform_error(asTransient));
    const int status = response.status;
    if (status / 100 == 2) return {};
    const std::optional<std::string> location = findHeader(response.headers, "location");
    if (status / 100 != 3 || !location)
      return fail(status == 404                                     ? Code::kNotFound
                  : status >= 500 || status == 429 || status == 408 ? Code::kUnreachable
                                                                    : Code::kBadInput,
                  "{} answered with status {}", server, status);
    url = redirectTarget(parsed, *location);
  }
  return fail(Code::kBadInput, "there are more than {} redirects", kMostRedirects);
}

}  // namespace cctl::http
