#include "cli/remote/master_client.h"

#include <nlohmann/json.hpp>

#include "base/split.h"
#include "serve/api/api_server.h"
#include "serve/api/operations.h"

namespace cctl::cli {
namespace {

constexpr Millis kReconnectFor{60'000};
constexpr Millis kReconnectEvery{500};

http::ClientOptions masterClientOptions() {
  http::ClientOptions options;
  options.proxies = http::proxiesFromEnvironment();
  options.proxies.http_proxy.clear();  // it would see the token
  options.connect_silence = Millis(10'000);
  options.silence = Millis(45'000);
  return options;
}

Error errorOfAnswer(const std::string& url, int status, const Json& body) {
  if (!body.contains("error"))
    return {
        status >= 500 || status == 429 || status == 408 ? Code::kUnreachable : Code::kError,
        fmt::format("{} answered with status {}, but not as a master; check the URL and any proxy",
                    url, status)};
  const std::string message = body.at("error");
  const Code code = codeFromName(body.value("code", ""));
  // The client has checked its request by the same rules, so a master of its release accepts it.
  if (status == 400 && code == Code::kUsage)
    return {code, fmt::format("{}\nif the master at {} is older than this clusterctl, upgrade it "
                              "with 'clusterctl serve --install'",
                              message, url)};
  if (body.contains("code")) return {code, message};
  if (status == 404 || status == 405 || status == 413)
    return {Code::kRefused,
            fmt::format("the master at {0} does not know this command, or the URL's path is wrong; "
                        "{0}/api/v1/executable has the clusterctl of its release",
                        url)};
  if (status == 401 || status == 403) return {Code::kRefused, message};
  return {status == 429 || status == 503 ? Code::kUnreachable : Code::kError, url + ": " + message};
}

// Removes the complete events from the front of `input`, and hands each on. A master sends two
// lines for each. The event `bytes` announces raw output, which follows it.
void takeEvents(std::string& input,
                const std::function<void(std::string_view name, const Json& data)>& on_event,
                const std::function<void(std::string_view)>& on_output) {
  const std::string_view all = input;
  size_t from = 0;
  for (size_t end = 0; (end = all.find("\n\n", from)) != std::string::npos; from = end) {
    const auto lines = splitAt(all.substr(from, end - from), "\n");
    end += 2;
    if (lines.size() != 2 || !lines[0].starts_with("event: ") || !lines[1].starts_with("data: "))
      continue;
    const std::string_view name = lines[0].substr(7);
    const Json data = Json::parse(lines[1].substr(6));
    if (name == "bytes") {
      const size_t size = data.get<size_t>();
      if (all.size() - end < size) break;
      on_output(all.substr(end, size));
      end += size;
    } else if (name == "output") {
      on_output(data.at("text").get_ref<const std::string&>());
    } else {
      on_event(name, data);
    }
  }
  input.erase(0, from);
}

}  // namespace

Result<std::vector<std::string>> parseServerUrls(const std::string& text) {
  std::vector<std::string> urls;
  for (std::string_view one : splitAt(text, ", \t\r\n")) {
    if (one.empty()) continue;
    const Result<Url> url = parseUrl(one);
    if (!url) return fail(Code::kUsage, "CLUSTERCTL_SERVER: {}", url.error().message);
    if (one.find_first_of("?#") != std::string_view::npos)
      return fail(Code::kUsage, "CLUSTERCTL_SERVER: a master's URL has no '?' or '#'");
    if (!url->tls && !serve::isLoopback(url->authority.host))
      return fail(Code::kUsage,
                  "CLUSTERCTL_SERVER: the token would go to {} unencrypted; use https://",
                  url->authority.text());
    while (one.ends_with('/')) one.remove_suffix(1);
    urls.emplace_back(one);
  }
  if (urls.empty())
    return fail(Code::kUsage, "CLUSTERCTL_SERVER: expected a URL such as https://master1:8470");
  return urls;
}

struct MasterClient::Attempt {
  enum class End {
    kFinal,
    kNotTaken,  // another master may take it
    kBusy,      // the same master may take it later
    kLost,      // it may have arrived
  };
  Result<Json> result;
  End end = End::kFinal;
  bool had_events = false;
};

MasterClient::MasterClient(std::vector<std::string> urls, std::string token, ops::EventSink& events)
    : urls_(std::move(urls)),
      token_(std::move(token)),
      events_(events),
      client_(masterClientOptions()) {}

MasterClient::Attempt MasterClient::attempt(const MasterRequest& request,
                                            http::ClientRequest message) {
  using enum Attempt::End;
  const std::string& url = urls_[current_];
  message.url = url + "/api/v1/" + message.url;
  message.headers.emplace_back("Authorization", "Bearer " + token_);
  std::string input;
  Json ending;
  bool had_events = false;
  const auto on_event = [&](std::string_view name, const Json& data) {
    had_events = true;
    if (name == "progress") events_.onEvent(serve::eventOfProgress(data));
    if (name == "end") ending = data;
  };
  const auto on_output = [&](std::string_view text) {
    had_events = true;
    if (request.on_output) request.on_output(text);
  };
  const http::Client::OnBody on_body = [&](std::string_view bytes) -> Result<void> {
    takeEvents(input.append(bytes), on_event, on_output);
    return {};
  };
  const auto response = client_.send(message, Deadline::never(), request.cancel,
                                     request.is_stream ? on_body : nullptr);
  if (ending.contains("error")) return {fail(errorOfAnswer(url, 200, ending))};
  if (ending.is_object()) return {ending};
  if (!response) {
    const Code code = response.error().code;
    if (code == Code::kUnreachable || code == Code::kRefused)
      return {fail(response.error()), kNotTaken};
    const bool is_lost = code == Code::kUnknownOutcome || code == Code::kTimeout;
    return {fail(response.error()), is_lost ? kLost : kFinal, had_events};
  }
  if (http::findHeader(response->headers, "content-type")
          .value_or("")
          .starts_with("text/event-stream"))
    return {fail(Code::kUnreachable, "{}: the answer ended early", url), kLost, had_events};
  const int status = response->status;
  const Json body = parseJson(response->body).value_or(Json());
  if (status / 100 == 2 && body.contains("format")) return {body};
  const auto error = fail(errorOfAnswer(url, status, body));
  if (status >= 502 && !body.contains("error")) return {error, kLost};  // from a proxy
  if (status == 429) return {error, kBusy};
  return {error, status == 503 ? kNotTaken : kFinal};
}

Result<void> MasterClient::checkReachable(const CancelToken& cancel) {
  Result<Json> answer =
      send({[](bool /*again*/) { return http::ClientRequest{"GET", "session"}; }, &cancel});
  if (answer) return {};
  if (answer.error().code == Code::kUnknownOutcome) answer.error().code = Code::kUnreachable;
  return fail(answer.error());
}

Result<Json> MasterClient::send(const MasterRequest& request) {
  using enum Attempt::End;
  const CancelToken cancel(request.cancel);
  bool may_have_arrived = false;
  Deadline give_up = Deadline::never();
  for (size_t failures = 0;;) {
    CCTL_TRY(http::ClientRequest message, request.make(may_have_arrived));
    Attempt made = attempt(request, std::move(message));
    if (!made.result && cancel.cancelled()) return fail(Code::kCancelled, "interrupted");
    was_reached_ |= made.end != kNotTaken;
    if (made.end == kFinal) return std::move(made.result);
    may_have_arrived |= made.end == kLost;
    if (request.is_endless && made.had_events) failures = 0;
    if (failures++ == 0) give_up = Deadline::in(kReconnectFor);
    Error& error = made.result.error();
    if (failures >= urls_.size() && (!was_reached_ || give_up.passed())) {
      if (may_have_arrived)
        error.code = request.is_stream ? Code::kUnreachable : Code::kUnknownOutcome;
      return fail(error);
    }
    if (failures <= urls_.size())
      events_.warning(
          "", error.message + (urls_.size() > 1 ? "; trying the next master" : "; trying again"));
    current_ = (current_ + 1) % urls_.size();
    if (failures % urls_.size() == 0) serve::pauseFor(kReconnectEvery, cancel);
  }
}

}  // namespace cctl::cli
