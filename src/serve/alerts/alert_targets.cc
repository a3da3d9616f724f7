#include "serve/alerts/alert_targets.h"

#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/file.h"
#include "base/split.h"
#include "base/subprocess.h"
#include "http/client.h"
#include "model/core/host_paths.h"
#include "model/core/secrets.h"
#include "model/core/utf8.h"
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
std::string refusalReason(std::string_view body, const std::string& url,
                          const SecretValues& secrets) {
  constexpr size_t kShortestToken = 8;
  std::vector<std::string> hidden;
  for (const auto& [name, value] : secrets) hidden.push_back(value);
  const std::string target = parseUrl(url).value_or(Url()).target;
  for (const std::string_view part : splitAt(target, "/?&="))
    if (part.size() >= kShortestToken)
      hidden.insert(hidden.end(),
                    {std::string(part), percentDecoded(part).value_or(std::string(part))});
  const std::string text = hideSecrets(body, withFilteredForms(hidden));
  std::vector<std::string_view> words = splitAt(text, " \t\r\n");
  std::erase(words, "");
  return printable(fmt::format("{}", fmt::join(words, " ")));
}

Result<void> postWebhook(const WebhookTarget& target, const std::string& cluster,
                         const std::vector<Alert>& alerts, const SecretValues& secrets,
                         const CancelToken* cancel) {
  CCTL_TRY(const std::string url, renderWebhookUrl(target, secrets));
  const WebhookPost post = webhookPost(url, cluster, alerts);
  http::ClientOptions options;
  options.tls.ca = ssh::expandTilde(target.ca_file, ssh::homeDirectory());
  options.body_limit = 1U << 20;
  options.proxies = http::proxiesFromEnvironment();
  CCTL_TRY(const http::Response response,
           http::Client(options).send(
               {"POST", post.url, {{"Content-Type", "application/json"}}, post.body},
               Deadline::in(kDeliveryTimeout), cancel));
  if (response.status / 100 == 2) return {};
  const std::string reason = refusalReason(response.body, url, secrets);
  return fail(Code::kFailed, "the receiver answered with status {}{}", response.status,
              reason.empty() ? "" : ": " + reason);
}

Result<void> feedProgram(const std::vector<std::string>& argv, const std::string& input,
                         const CancelToken* cancel) {
  CCTL_TRY(const SubprocessResult result,
           runSubprocess({argv, input}, Deadline::in(kDeliveryTimeout), cancel));
  if (result.exit_status == 0) return {};
  const std::string said = result.err.substr(0, result.err.find('\n'));
  return fail(Code::kFailed, "it exited with {}{}", result.exit_status,
              said.empty() ? "" : ": " + said);
}

// The subject has only names, so nothing that a service prints reaches a header.
Result<void> sendMail(const EmailTarget& target, const std::string& cluster,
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
                     cancel);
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
  if (const auto* webhook = std::get_if<WebhookTarget>(&rule.target)) text = webhook->url.text;
  if (const auto* exec = std::get_if<ExecTarget>(&rule.target)) text = dumpJson(exec->argv);
  if (const auto* email = std::get_if<EmailTarget>(&rule.target)) text = dumpJson(email->to);
  return sha256Hex(text).substr(0, 8);
}

std::string targetName(const LeaderAlert& rule) {
  if (const auto* exec = std::get_if<ExecTarget>(&rule.target)) return "exec " + exec->argv.front();
  if (const auto* email = std::get_if<EmailTarget>(&rule.target))
    return fmt::format("email to {}", fmt::join(email->to, ", "));
  return fmt::format("webhook in line {}", rule.where.line);
}

size_t countForOneMessage(const LeaderAlert& rule, const std::string& cluster,
                          const std::vector<Alert>& alerts, const SecretValues& secrets) {
  const auto* webhook = std::get_if<WebhookTarget>(&rule.target);
  if (webhook == nullptr) return alerts.size();
  return webhookPost(renderWebhookUrl(*webhook, secrets).value_or(""), cluster, alerts).count;
}

Result<void> deliverAlerts(const LeaderAlert& rule, const std::string& cluster,
                           const std::vector<Alert>& alerts, const SecretValues& secrets,
                           const CancelToken* cancel) {
  if (const auto* webhook = std::get_if<WebhookTarget>(&rule.target))
    return postWebhook(*webhook, cluster, alerts, secrets, cancel);
  if (const auto* exec = std::get_if<ExecTarget>(&rule.target))
    return feedProgram(exec->argv, dumpJson(alertMessage(cluster, alerts)) + "\n", cancel);
  return sendMail(std::get<EmailTarget>(rule.target), cluster, alerts, cancel);
}

std::map<std::string, Result<void>> deliverToAll(const Inventory& inventory, const Alert& alert,
                                                 const SecretValues& secrets,
                                                 const CancelToken* cancel) {
  std::map<std::string, Result<void>> results;
  for (const LeaderAlert& rule : inventory.leader_alerts)
    if (const std::string key = targetKey(rule); !results.contains(key))
      results[key] = deliverAlerts(rule, inventory.cluster, {alert}, secrets, cancel);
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
  return fail(Code::kNotFound,
              "no host of `serve.hosts` has the secret of its URL; run 'clusterctl alerts test'");
}

}  // namespace cctl::serve
