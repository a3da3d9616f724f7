#include "http/request.h"

#include <algorithm>

#include "base/split.h"
#include "base/url.h"

namespace cctl::http {

Result<Request> requestOf(ParsedMessage message) {
  Request request{message.method == "HEAD" ? "GET" : message.method, std::move(message.target),
                  std::move(message.headers), std::move(message.body)};
  const auto is_host = [](const auto& header) { return header.first == "host"; };
  const auto hosts = std::count_if(request.headers.begin(), request.headers.end(), is_host);
  const std::string host = findHeader(request.headers, "host").value_or("");
  if (hosts > 1 || (hosts == 0 && message.version == 11) ||
      (!host.empty() && !parseAuthority(host)))
    return fail(Code::kBadInput, "the request needs one valid Host header");
  if (request.target.starts_with('/') || (request.method == "OPTIONS" && request.target == "*"))
    return request;
  Result<Url> url = parseUrl(request.target);
  if (!url) return fail(url.error().context("the target is neither a path nor a valid URL"));
  request.target = std::move(url->target);
  std::erase_if(request.headers, is_host);
  request.headers.emplace_back("host", url->authority.text());
  return request;
}

Result<RequestTarget> parseRequestTarget(std::string_view text) {
  if (!text.starts_with("/")) return fail(Code::kBadInput, "the path must start with /");
  const size_t mark = std::min(text.find('?'), text.size());
  RequestTarget target;
  if (mark > 1) {
    for (const std::string_view part : splitAt(text.substr(1, mark - 1), "/")) {
      CCTL_TRY(std::string segment, percentDecoded(part));
      if (segment.empty() || segment == "." || segment == ".." ||
          segment.find_first_of("/\\") != std::string::npos)
        return fail(Code::kBadInput,
                    "the path has an empty segment, a dot segment or an encoded slash");
      target.path.push_back(std::move(segment));
    }
  }
  for (const std::string_view pair : splitAt(text.substr(std::min(mark + 1, text.size())), "&")) {
    if (pair.empty()) continue;
    const size_t equals = std::min(pair.find('='), pair.size());
    CCTL_TRY(std::string name, percentDecoded(pair.substr(0, equals), ' '));
    CCTL_TRY(std::string value,
             percentDecoded(pair.substr(std::min(equals + 1, pair.size())), ' '));
    target.query.emplace_back(std::move(name), std::move(value));
  }
  return target;
}

}  // namespace cctl::http
