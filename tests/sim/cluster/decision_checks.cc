#include "decision_checks.h"

namespace cctl::opsim {

std::string DecisionChecks::valueOf(const char* variable) const {
  std::set<std::string> values;
  for (const Endpoint& one : cluster_.world.endpoints("web"))
    if (const FakeGeneration* now = cluster_.world.answering(one))
      values.insert(now->spec->env.at(variable));
  return values.size() == 1 ? *values.begin() : "";
}

void DecisionChecks::end(const OpenRequest& request, const Outcome& outcome) {
  const CommandLine& line = request.line;
  const std::string name = line.word(0);
  if (name != "sync" && line.word(1) != "web" && !request.desired_before.contains("web")) return;
  const bool is_clear = outcome.done() && !request.overlaps && !request.is_disturbed &&
                        !cluster_.registry_was_restored && !line.has("--canary-only");
  const std::string setting = is_clear ? valueOf("SETTING") : "";
  const std::string token = is_clear ? valueOf("TOKEN") : "";
  const auto expect = [&](const std::string& decided, const std::string& now, const char* text) {
    if (!decided.empty() && !now.empty() && now != decided) cluster_.reportOnce("decision", text);
  };
  if (line.has("--pipeline") || line.has("--stale-secrets"))
    expect(token_, token, "a deploy has undone a rotation");
  if (line.has("--pipeline")) {
    if (line.has("--settings")) setting_.clear();  // its commit says what runs
    expect(setting_, setting, "a pipeline has undone a rollback");
    // A retire also removes the stored secrets, which would stop only this service by chance.
    const bool lacks_secrets = !request.overlaps && !cluster_.registry_was_restored &&
                               outcome.error && outcome.error->message.contains("secret");
    if (is_retired_ && (is_clear || lacks_secrets))
      cluster_.reportOnce("decision", "a pipeline has undone a retire");
  } else {
    // Settings that were rolled back with their version return with the next one.
    const bool keeps_version =
        request.desired_before.contains("web") &&
        request.desired_before.at("web").version == cluster_.world.desired("web").version &&
        request.desired_before.at("web").rolling_to.empty();
    setting_ =
        name == "rollback" && keeps_version && !last_setting_.empty() && setting != last_setting_
            ? setting
            : "";
    is_retired_ = name == "retire" && is_clear;
    if (name == "deploy" || name == "apply" || name == "retire")
      token_ = name == "deploy" && !line.has("--stale-secrets") &&
                       request.desired_before.contains("web") &&
                       request.desired_before.at("web").rolling_to.empty()
                   ? token
                   : "";
  }
  last_setting_ = setting;
}

}  // namespace cctl::opsim
