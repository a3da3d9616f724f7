#include "model/parse/read_alerts.h"

#include <algorithm>

#include "base/url.h"
#include "model/parse/read_limits.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"
#include "model/render/secret_uses.h"
#include "model/render/webhooks.h"

namespace cctl {
namespace {

constexpr char kPagerDutyUrl[] = "https://events.pagerduty.com/v2/enqueue";
constexpr size_t kMaxAlerts = 64;
constexpr size_t kMaxAlertArguments = 64;
constexpr int kMostAlertLines = 50;  // as many as an exit report has
constexpr LeaderEvent kThresholdEvents[] = {LeaderEvent::kDisk, LeaderEvent::kMemory,
                                            LeaderEvent::kCpu};

// nullopt for an event that only the leader detects.
std::optional<AlertOn> hostEventOf(LeaderEvent event) {
  if (event == LeaderEvent::kCrash) return AlertOn::kCrash;
  if (event == LeaderEvent::kCrashLoop) return AlertOn::kCrashLoop;
  if (event == LeaderEvent::kUnhealthy) return AlertOn::kUnhealthy;
  if (event == LeaderEvent::kRefused) return AlertOn::kRefused;
  return std::nullopt;
}

Result<LeaderEvent> parseAlertEvent(std::string_view text) {
  if (const auto event = leaderEventFromName(text)) return *event;
  std::vector<std::string> names;
  for (int i = 0; i <= static_cast<int>(LeaderEvent::kHeartbeat); ++i)
    names.emplace_back(leaderEventName(static_cast<LeaderEvent>(i)));
  return fail(Code::kBadInput, "\"{}\" is not one of {}; {}", printable(text),
              fmt::join(names, ", "), spellingHint(text, names, "write one of these"));
}

// The address becomes a mail header and an argument of sendmail.
Result<std::string> parseMailAddress(std::string_view text) {
  const auto allowed = [](char c) {
    return c > ' ' && c < 0x7f && !std::string_view("<>(),;:\\\"|").contains(c);
  };
  if (!text.empty() && text.size() <= 254 && text.find_first_of("-/@") != 0 &&
      !text.ends_with('@') && std::all_of(text.begin(), text.end(), allowed))
    return std::string(text);
  return fail(Code::kBadInput,
              "\"{}\" is not a mail address; write one plain address, such as ops@example.com",
              printable(text));
}

// One entry of `alerts`.
class AlertReader {
 public:
  AlertReader(const Node& node, Inventory& inventory, Problems& problems)
      : node_(node),
        map_(node, "cluster:alerts", problems),
        inventory_(inventory),
        problems_(problems) {}

  void read() {
    if (const Node* on = map_.require("on", "`on: [crash, crash-loop]`")) readEvents(*on);
    const Node* host_exec = map_.find("host_exec");
    const Node* webhook = map_.find("webhook");
    const Node* exec = map_.find("exec");
    const Node* email = map_.find("email");
    if (const Node* thresholds = map_.find("thresholds")) readThresholds(*thresholds);
    if (const Node* lines = map_.find("lines"))
      readLines(*lines,
                host_exec != nullptr && webhook == nullptr && exec == nullptr && email == nullptr);
    map_.finish();
    if (host_exec != nullptr) addHostAlert(*host_exec);
    if (webhook != nullptr) addLeaderAlert(*webhook, readWebhook(*webhook));
    if (exec != nullptr) addLeaderAlert(*exec, ExecTarget{readProgram(*exec, "alerts.exec")});
    if (email != nullptr) addLeaderAlert(*email, readEmail(*email));
    if (map_.ok() && host_exec == nullptr && webhook == nullptr && exec == nullptr &&
        email == nullptr)
      problems_.add(node_.where(), "alerts: the entry has no target",
                    "add webhook, exec, email or host_exec");
  }

 private:
  void readEvents(const Node& node) {
    if (!readList(node, "alerts.on", "[crash, crash-loop]", problems_)) return;
    if (node.items().empty())
      problems_.add(node.where(), "alerts.on: names nothing to tell of",
                    "write one of crash, crash-loop, unhealthy, refused");
    for (const Node& item : node.items()) {
      const auto event = readParsed(item, "alerts.on", parseAlertEvent, problems_);
      if (event && common_.on.insert(*event).second) events_.emplace_back(*event, item.where());
    }
    if (common_.on.contains(LeaderEvent::kHeartbeat) && common_.on.size() > 1)
      problems_.add(node.where(), "alerts.on: heartbeat cannot be combined with another event",
                    "give it an entry of its own, with the URL of a dead man's switch");
    for (const LeaderEvent event : kThresholdEvents)
      if (common_.on.contains(event)) common_.thresholds[event] = AlertThreshold();
  }

  void readLines(const Node& node, bool has_only_host_exec) {
    common_.lines = static_cast<int>(
        readInteger(node, "alerts.lines", 0, kMostAlertLines, problems_).value_or(0));
    const auto has = [&](LeaderEvent event) { return common_.on.contains(event); };
    if (has_only_host_exec)
      problems_.add(node.where(),
                    "alerts.lines: host_exec always gets the lines, in exit.last_lines",
                    "remove the key, or add webhook, exec or email");
    else if (common_.lines > 0 && !has(LeaderEvent::kCrash) && !has(LeaderEvent::kCrashLoop) &&
             !has(LeaderEvent::kProblem))
      problems_.add(node.where(), "alerts.lines: no event in `on` has lines",
                    "add crash or crash-loop to `on`, or remove the key");
  }

  void readThresholds(const Node& node) {
    MapReader map(node, "cluster:alerts.thresholds", problems_);
    for (const LeaderEvent event : kThresholdEvents) {
      const std::string_view name = leaderEventName(event);
      const Node* value = map.find(name);
      if (value == nullptr) continue;
      common_.thresholds[event] = readThreshold(*value, map.nameOf(name));
      if (!common_.on.contains(event))
        problems_.add(value->where(), map.nameOf(name) + ": the event is not listed in `on`",
                      fmt::format("add {} to `on`, or remove the threshold", name));
    }
    map.finish();
  }

  // PERCENT or {above: PERCENT, for: DURATION}
  AlertThreshold readThreshold(const Node& node, const std::string& what) {
    AlertThreshold threshold;
    const Node* above = &node;
    if (node.isMap()) {
      MapReader map(node, "cluster:" + what, problems_);
      above = map.find("above");
      if (const Node* duration = map.find("for"))
        threshold.duration =
            readDuration(*duration, what + ".for", Millis(0), std::chrono::hours(24), problems_)
                .value_or(threshold.duration);
      map.finish();
    }
    if (above != nullptr)
      threshold.percent =
          readParsed(*above, node.isMap() ? what + ".above" : what, parsePercentage, problems_)
              .value_or(threshold.percent);
    return threshold;
  }

  std::vector<std::string> readProgram(const Node& node, const std::string& what) {
    std::vector<std::string> argv;
    if (!readList(node, what, "[/usr/local/bin/page, --team, solver]", problems_)) return argv;
    for (const Node& item : node.items())
      if (const auto word = readText(item, what, problems_)) argv.push_back(*word);
    const bool absolute = !node.items().empty() && node.items().front().text().starts_with('/');
    if (!absolute || node.items().size() > kMaxAlertArguments)
      problems_.add(node.where(),
                    absolute ? fmt::format("{}: more than {} words", what, kMaxAlertArguments)
                             : what + ": the program is not an absolute path",
                    "write it in full, as it is on the hosts, like [/usr/local/bin/page]");
    return argv;
  }

  void addHostAlert(const Node& node) {
    Alert alert;
    alert.host_exec = readProgram(node, "alerts.host_exec");
    for (const auto& [event, where] : events_) {
      if (const auto on = hostEventOf(event))
        alert.on.push_back(*on);
      else
        problems_.add(where,
                      fmt::format("alerts.on: only a master detects {}, so host_exec cannot "
                                  "report it",
                                  leaderEventName(event)),
                      "move it to an entry with exec, webhook or email");
    }
    if (!alert.on.empty() && !alert.host_exec.empty())
      inventory_.alerts.push_back(std::move(alert));
  }

  void addLeaderAlert(const Node& node, decltype(LeaderAlert::target) target) {
    LeaderAlert& alert = inventory_.leader_alerts.emplace_back(common_);
    alert.target = std::move(target);
    alert.where = node.where();
    if (alert.on.contains(LeaderEvent::kHeartbeat) && reachesPeople(alert))
      problems_.add(node.where(),
                    "alerts.on: heartbeat would notify a pager, a chat or a mailbox every minute",
                    "send it to the webhook of a dead man's switch, or to `exec`");
  }

  // A URL that is wholly a secret is unknown here. The master checks that one before it sends.
  bool reachesPeople(const LeaderAlert& alert) const {
    const auto* target = std::get_if<WebhookTarget>(&alert.target);
    if (target == nullptr) return std::holds_alternative<EmailTarget>(alert.target);
    SecretValues samples;
    for (const auto& [name, source] : definedSecrets(inventory_, *target)) samples[name] = "1";
    const Result<Webhook> webhook = renderWebhook(*target, samples);
    return !target->routing_key.text.empty() || (webhook && webhook->kind() != WebhookKind::kPlain);
  }

  // URL or {url: URL, ca: FILE, routing_key: KEY}
  WebhookTarget readWebhook(const Node& node) {
    WebhookTarget target;
    const Node* url = &node;
    if (node.isMap()) {
      MapReader map(node, "cluster:alerts.webhook", problems_);
      const Node* key = map.find("routing_key");
      url = key != nullptr ? map.find("url")
                           : map.require("url", "`url: https://alerts.example.com/hook`");
      if (key != nullptr) readRoutingKey(*key, target);
      if (const Node* ca = map.find("ca"))
        target.ca_file = readLocalPath(*ca, "alerts.webhook.ca", problems_).value_or("");
      map.finish();
    }
    const auto text = url != nullptr ? readText(*url, "alerts.webhook", problems_) : std::nullopt;
    if (!text) return target;
    target.url = {*text, url->where()};
    checkWebhookUrl(target);
    return target;
  }

  void readRoutingKey(const Node& node, WebhookTarget& target) {
    target.url = {kPagerDutyUrl, node.where()};
    const auto text = readText(node, "alerts.webhook.routing_key", problems_);
    if (!text) return;
    target.routing_key = {*text, node.where()};
    if (text->empty())
      problems_.add(node.where(), "alerts.webhook.routing_key: the value is empty",
                    "use the integration key of a PagerDuty service, or \"{{secret.NAME}}\"");
    checkSecretsIn(target.routing_key, target);
  }

  void checkSecretsIn(const TemplateText& value, const WebhookTarget& target) {
    checkTemplate(
        value.text, value.where,
        TemplateValue::Object{
            {"secret", secretScope(placeholderSecrets(definedSecrets(inventory_, target)))}},
        problems_);
  }

  // A URL is not repeated in an error, because it often holds a token.
  void checkWebhookUrl(const WebhookTarget& target) {
    const auto& [text, where] = target.url;
    const bool templated = text.contains("{{");
    if (templated) checkSecretsIn(target.url, target);
    const Result<Url> parsed = parseUrl(splitWebhookUrl(text).url);
    const bool plausible =
        text.starts_with("{{") || text.starts_with("http://") || text.starts_with("https://");
    if (templated ? !plausible : !parsed)
      problems_.add(where, "alerts.webhook: the value is not an http:// or https:// URL",
                    "use a URL without spaces, or \"{{secret.NAME}}\"");
    else if (!target.ca_file.empty() && (templated ? text.starts_with("http://") : !parsed->tls))
      problems_.add(where, "alerts.webhook: ca is set, but the URL does not use TLS",
                    "use https://, or remove ca");
  }

  // ADDRESS, [ADDRESS, ...] or {to: the same, from: ADDRESS, sendmail: PATH}
  EmailTarget readEmail(const Node& node) {
    EmailTarget target;
    if (!node.isMap()) {
      target.to = readRecipients(node, "alerts.email");
      return target;
    }
    MapReader map(node, "cluster:alerts.email", problems_);
    if (const Node* to = map.require("to", "`to: ops@example.com`"))
      target.to = readRecipients(*to, "alerts.email.to");
    if (const Node* from = map.find("from"))
      target.from =
          readParsed(*from, "alerts.email.from", parseMailAddress, problems_).value_or("");
    if (const Node* sendmail = map.find("sendmail")) {
      target.sendmail = readText(*sendmail, "alerts.email.sendmail", problems_).value_or("/");
      if (!target.sendmail.starts_with('/'))
        problems_.add(sendmail->where(), "alerts.email.sendmail: not an absolute path",
                      "use a path such as /usr/sbin/sendmail");
    }
    map.finish();
    return target;
  }

  std::vector<std::string> readRecipients(const Node& node, std::string_view what) {
    std::vector<std::string> addresses;
    for (const Node* item : readOneOrMore(node, what, problems_))
      if (auto address = readParsed(*item, what, parseMailAddress, problems_))
        addresses.push_back(std::move(*address));
    return addresses;
  }

  const Node& node_;
  MapReader map_;
  Inventory& inventory_;
  Problems& problems_;
  std::vector<std::pair<LeaderEvent, Location>> events_;  // in the order of the file
  LeaderAlert common_;                                    // without a target
};

}  // namespace

void readAlerts(const Node& node, Inventory& inventory, Problems& problems) {
  if (!readList(node, "alerts", "[{on: [crash], host_exec: [/usr/local/bin/page]}]", problems))
    return;
  if (node.items().size() > kMaxAlerts)
    return problems.add(node.where(), fmt::format("alerts: more than {}", kMaxAlerts),
                        "let one program tell the cases apart: it is given the event");
  for (const Node& item : node.items()) AlertReader(item, inventory, problems).read();
}

void warnOfSecretsInAlertPrograms(const Inventory& inventory, Problems& warnings) {
  const Node* alerts = inventory.source.find("alerts");
  if (alerts == nullptr) return;
  for (const Node& entry : alerts->items())
    for (const char* key : {"exec", "host_exec"}) {
      const Node* program = entry.find(key);
      if (program == nullptr) continue;
      for (const Node& word : program->items())
        if (namesSecret(word.text()))
          warnings.add(word.where(),
                       fmt::format("alerts.{}: the program gets this placeholder as literal text, "
                                   "and not the secret",
                                   key),
                       "only `webhook` takes secrets, in `url` and `routing_key`; let the program "
                       "read its secret from a file");
    }
}

}  // namespace cctl
