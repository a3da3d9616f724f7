#include "serve/alerts/alert_targets.h"

#include <algorithm>
#include <ctime>
#include <nlohmann/json.hpp>

#include "base/base64.h"
#include "base/digest.h"
#include "base/file.h"
#include "base/split.h"
#include "base/subprocess.h"
#include "http/client.h"
#include "model/core/host_paths.h"
#include "model/core/secrets.h"
#include "model/core/utf8.h"
#include "model/parse/schema.h"
#include "model/render/secret_uses.h"
#include "ops/secrets/secret_reader.h"
#include "protocol/stored_secrets.h"
#include "serve/alerts/alert_messages.h"
#include "transport/ssh_config.h"

namespace cctl::serve {
namespace {

constexpr Millis kDeliveryTimeout{30'000};
constexpr char kSecretsOwner[] = "clusterctl-alerts";  // stands in for a service

// The body of a refusal, on one line. Error pages often repeat the URL, which may hold a token.
std::string refusalReason(std::string_view body, const Webhook& webhook,
                          const SecretValues& secrets) {
  constexpr size_t kShortestToken = 8;
  std::vector<std::string> hidden;
  for (const auto& [name, value] : secrets) hidden.push_back(value);
  if (!webhook.routing_key.empty()) hidden.push_back(webhook.routing_key);
  if (const std::string& both = webhook.credentials; !both.empty()) {
    hidden.push_back(base64Encode(both));
    // A token is often the user's name, with an empty password.
    hidden.push_back(both.ends_with(':') ? both.substr(0, both.size() - 1)
                                         : both.substr(both.find(':') + 1));
  }
  std::erase(hidden, "");
  const std::string target = parseUrl(webhook.url).value_or(Url()).target;
  for (const std::string_view part : splitAt(target, "/?&="))
    if (part.size() >= kShortestToken)
      hidden.insert(hidden.end(),
                    {std::string(part), percentDecoded(part).value_or(std::string(part))});
  const std::string text = hideSecrets(body, withFilteredForms(hidden));
  std::vector<std::string_view> words = splitAt(text, " \t\r\n");
  std::erase(words, "");
  return printable(fmt::format("{}", fmt::join(words, " ")));
}

AlertDelivery::Fault faultOfStatus(int status) {
  if (status == 400 || status == 413 || status == 422) return AlertDelivery::Fault::kRejected;
  const bool is_busy = status == 408 || status == 429 || (status >= 502 && status <= 504);
  return is_busy ? AlertDelivery::Fault::kUnavailable : AlertDelivery::Fault::kFailed;
}

AlertDelivery postWebhook(const WebhookTarget& target, const std::string& cluster,
                          const std::vector<Alert>& alerts, const SecretValues& secrets,
                          const CancelToken* cancel) {
  const Result<Webhook> webhook = renderWebhook(target, secrets);
  if (!webhook) return {.sent = fail(webhook.error()), .count = alerts.size()};
  const WebhookPost post = webhookPost(*webhook, cluster, alerts, SystemClock().wall());
  http::ClientOptions options;
  options.tls.ca = ssh::expandTilde(target.ca_file, ssh::homeDirectory());
  options.body_limit = 1U << 20;
  options.proxies = http::proxiesFromEnvironment();
  http::Headers headers = {{"Content-Type", "application/json"}};
  if (!webhook->credentials.empty())
    headers.emplace_back("Authorization", "Basic " + base64Encode(webhook->credentials));
  const Result<http::Response> response = http::Client(options).send(
      {"POST", post.url, headers, post.body}, Deadline::in(kDeliveryTimeout), cancel);
  if (!response) return {.sent = fail(response.error()), .count = post.count};
  // Healthchecks.io answers a ping of an unknown check with status 200.
  if (response->status / 100 == 2 && response->body.starts_with("OK (not found)"))
    return {.sent = fail(Code::kFailed,
                         "the receiver answered \"OK (not found)\": it has no check with this URL"),
            .count = post.count,
            .fault = AlertDelivery::Fault::kFailed};
  if (response->status / 100 == 2) return {.count = post.count};
  const std::string reason = refusalReason(response->body, *webhook, secrets);
  return {.sent = fail(Code::kFailed, "the receiver answered with status {}{}", response->status,
                       reason.empty() ? "" : ": " + reason),
          .count = post.count,
          .fault = faultOfStatus(response->status),
          .retry_after = pauseAfter(response->headers, SystemClock().wall())};
}

// `count` is the number of alerts in the input.
AlertDelivery feedProgram(const std::vector<std::string>& argv, const std::string& input,
                          size_t count, const CancelToken* cancel) {
  const Result<SubprocessResult> result =
      runSubprocess({argv, input}, Deadline::in(kDeliveryTimeout), cancel);
  AlertDelivery delivery{.count = count, .fault = AlertDelivery::Fault::kFailed};
  if (!result) {
    delivery.sent = fail(result.error());
    if (result.error().code != Code::kTimeout) delivery.fault = AlertDelivery::Fault::kUnavailable;
  } else if (result->exit_status != 0) {
    const std::string said = result->err.substr(0, result->err.find('\n'));
    delivery.sent = fail(Code::kFailed, "it exited with {}{}", result->exit_status,
                         said.empty() ? "" : ": " + said);
  }
  return delivery;
}

// The subject has only names, so nothing that a service prints reaches a header.
AlertDelivery sendMail(const EmailTarget& target, const std::string& cluster,
                       const std::vector<Alert>& alerts, const CancelToken* cancel) {
  const Alert& first = alerts.front();
  std::string subject =
      fmt::format("[{}] {}{}", cluster, first.resolved ? "resolved " : "", first.event);
  for (const std::string& name : {first.service, first.host})
    if (!name.empty()) subject += " " + name;
  if (alerts.size() > 1) subject += fmt::format(", and {} more", alerts.size() - 1);
  std::vector<std::string> argv = {target.sendmail, "-i"};
  if (!target.from.empty()) argv.insert(argv.end(), {"-f", target.from});
  argv.emplace_back("--");
  argv.insert(argv.end(), target.to.begin(), target.to.end());
  return feedProgram(argv,
                     fmt::format("{}To: {}\nSubject: {}\nMIME-Version: 1.0\n"
                                 "Content-Type: text/plain; charset=utf-8\n\n{}\n",
                                 target.from.empty() ? "" : "From: " + target.from + "\n",
                                 fmt::join(target.to, ", "), subject, messageText(cluster, alerts)),
                     alerts.size(), cancel);
}

// Values are stored under their sources, so that a master never uses those of another definition.
std::string sourcesDigest(const Inventory& inventory) {
  std::string text;
  for (const auto& [name, source] : neededAlertSecrets(inventory))
    text += fmt::format("{} {}\n", name, source.text());
  return sha256Hex(text);
}

}  // namespace

std::string targetKey(const LeaderAlert& rule) {
  std::string text;
  // Without the password, because the key is stored, and a new password is no new target.
  if (const auto* webhook = std::get_if<WebhookTarget>(&rule.target)) {
    const Webhook parts = splitWebhookUrl(webhook->url.text);
    text = parts.credentials.substr(0, parts.credentials.find(':')) + parts.url +
           webhook->routing_key.text;
  }
  if (const auto* exec = std::get_if<ExecTarget>(&rule.target)) text = dumpJson(exec->argv);
  if (const auto* email = std::get_if<EmailTarget>(&rule.target)) text = dumpJson(email->to);
  if (rule.on.contains(LeaderEvent::kHeartbeat)) text += " heartbeat";
  return sha256Hex(text).substr(0, 8);
}

bool canAlertNobody(const Inventory& inventory, const AlertState& state) {
  bool has_target = false;
  for (const LeaderAlert& rule : inventory.leader_alerts) {
    if (rule.on.contains(LeaderEvent::kHeartbeat)) continue;
    if (!state.failing.contains(targetKey(rule))) return false;
    has_target = true;
  }
  return has_target;
}

std::string targetName(const LeaderAlert& rule) {
  if (const auto* exec = std::get_if<ExecTarget>(&rule.target)) return "exec " + exec->argv.front();
  if (const auto* email = std::get_if<EmailTarget>(&rule.target))
    return fmt::format("email to {}", fmt::join(email->to, ", "));
  return fmt::format("webhook in line {}", rule.where.line);
}

std::string targetName(const Inventory& inventory, const LeaderAlert& rule) {
  const auto is_webhook = [](const LeaderAlert& one) {
    return std::holds_alternative<WebhookTarget>(one.target);
  };
  if (!is_webhook(rule)) return targetName(rule);
  return fmt::format("webhook {} of {} in cluster.yaml",
                     std::count_if(inventory.leader_alerts.data(), &rule + 1, is_webhook),
                     std::ranges::count_if(inventory.leader_alerts, is_webhook));
}

WebhookKind targetKind(const LeaderAlert& rule, const SecretValues& secrets) {
  const auto* target = std::get_if<WebhookTarget>(&rule.target);
  if (target == nullptr) return WebhookKind::kPlain;
  if (!target->routing_key.text.empty()) return WebhookKind::kPagerDuty;
  return renderWebhook(*target, secrets).value_or(Webhook()).kind();
}

Millis pauseAfter(const http::Headers& refusal, WallTime now) {
  constexpr Millis kLongestPause = std::chrono::hours(1);
  const auto pause = http::retryAfter(refusal, now).value_or(now) - now;
  return std::clamp(std::chrono::ceil<Millis>(pause), Millis(0), kLongestPause);
}

AlertDelivery deliverAlerts(const LeaderAlert& rule, const std::string& cluster,
                            const std::vector<Alert>& alerts, const SecretValues& secrets,
                            const CancelToken* cancel) {
  if (rule.on.contains(LeaderEvent::kHeartbeat) && targetKind(rule, secrets) != WebhookKind::kPlain)
    return {.sent = fail(Code::kBadInput,
                         "its URL is that of a pager or a chat, which must not get heartbeats; "
                         "use the URL of a dead man's switch"),
            .count = alerts.size()};
  if (const auto* webhook = std::get_if<WebhookTarget>(&rule.target))
    return postWebhook(*webhook, cluster, alerts, secrets, cancel);
  if (const auto* exec = std::get_if<ExecTarget>(&rule.target))
    return feedProgram(exec->argv, dumpJson(alertMessage(cluster, alerts)) + "\n", alerts.size(),
                       cancel);
  return sendMail(std::get<EmailTarget>(rule.target), cluster, alerts, cancel);
}

std::map<std::string, Result<void>> deliverToAll(const Inventory& inventory, const Alert& alert,
                                                 const SecretValues& secrets,
                                                 const CancelToken* cancel) {
  Alert end = alert;
  end.resolved = true;
  std::map<std::string, Result<void>> results;
  for (const LeaderAlert& rule : inventory.leader_alerts) {
    const auto [entry, is_new] = results.try_emplace(targetKey(rule));
    if (!is_new) continue;
    Result<void>& sent = entry->second;
    sent = deliverAlerts(rule, inventory.cluster, {alert}, secrets, cancel).sent;
    if (sent && targetKind(rule, secrets) == WebhookKind::kPagerDuty)
      sent = deliverAlerts(rule, inventory.cluster, {end}, secrets, cancel).sent;
  }
  return results;
}

SecretValues readStoredAlertSecrets(const Inventory& inventory, const std::string& root) {
  return readFile(
             paths::join(paths::serviceSecretsDir(root, kSecretsOwner), sourcesDigest(inventory)))
      .and_then(protocol::decodeReply<protocol::StoredSecrets>)
      .value_or(protocol::StoredSecrets())
      .values;
}

Result<SecretValues> resolveAlertSecrets(ops::Operation& operation) {
  SecretValues values;
  for (const auto& [name, source] : neededAlertSecrets(operation.inventory())) {
    CCTL_TRY(values[name], ops::readSecret(operation, name, source));
  }
  return values;
}

Result<void> storeAlertSecrets(ops::Operation& operation, const SecretValues& values) {
  if (values.empty()) return {};
  const Inventory& inventory = operation.inventory();
  operation.fleet.begin(inventory.serve.hosts, ops::Need::kPlaced);
  ops::HostErrors errors;
  const auto hosts = ops::connectedOf(operation.fleet, inventory.serve.hosts, errors);
  const protocol::SecretsPutRequest request{kSecretsOwner, sourcesDigest(inventory), values,
                                            operation.caller(0)};
  const auto replies = ops::callEach(
      operation, hosts, [&](const ops::HostConnection&) -> const auto& { return request; });
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!replies[i]) errors.emplace(hosts[i]->name, replies[i].error());
  if (errors.empty()) return {};
  return fail(
      ops::describeHostErrors(errors).context("the secrets of the webhooks were not stored"));
}

Result<SecretValues> loadAlertSecrets(ops::HostPool& hosts) {
  const Inventory& inventory = hosts.inventory();
  const protocol::SecretsGetRequest request{kSecretsOwner, sourcesDigest(inventory)};
  for (const HostName& name : inventory.serve.hosts)
    if (const auto host = hosts.await(name))
      if (auto stored = (*host)->shim->call<protocol::StoredSecrets>(
              request, Deadline::in(ops::kRequestTimeout), hosts.cancel()))
        return std::move(stored->values);
  return fail(
      Code::kNotFound,
      "no host of `serve.hosts` has the secrets of the webhooks; run 'clusterctl alerts test'");
}

}  // namespace cctl::serve
