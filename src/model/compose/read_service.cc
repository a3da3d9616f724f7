#include "model/compose/read_service.h"

#include <cstdlib>

#include "base/split.h"
#include "model/compose/read_mounts.h"
#include "model/compose/read_network.h"
#include "model/config/limits.h"

namespace cctl::compose {
namespace {

// YAML reads 022, 1.10 and True as numbers and a flag, which Compose passes as 18, 1.1 and true.
std::string variableText(const Node& value) {
  const std::string& text = value.text();
  if (!value.quoted() && isOneOf(text, "True TRUE False FALSE")) return toLowerAscii(text);
  if (value.quoted() || text.size() > 15 || text.find_first_of("0123456789") != 0) return text;
  std::string digits = text;
  std::erase(digits, '_');
  char* end = nullptr;
  if (const int64_t whole = std::strtoll(digits.c_str(), &end, 0); *end == 0)
    return std::to_string(whole);
  const double number = std::strtod(digits.c_str(), &end);
  return *end == 0 && !containsAny(digits, "e E x X") ? fmt::format("{}", number) : text;
}

// A name without a value takes that of the environment, or is removed.
void addVariables(const Node::Map& entries, std::map<std::string, std::string>& values,
                  const Reading& r) {
  for (const auto& [name, where, value] : entries) {
    if (!value.isScalar())
      r.problems.add(where, fmt::format("{}: expected a single value", printable(name)),
                     "quote it");
    values.erase(name);
    if (!value.isNull())
      values[name] = variableText(value);
    else if (const auto inherited = r.document.scopeOf(value).marked(name);
             inherited && r.spend(inherited->size(), where))
      values[name] = *inherited;
  }
}

void readEnvFile(const Node& item, const Reading& r) {
  if (r.project.budget.isSpent()) return;
  const Node entry = item.isScalar() ? mapNode(item.where(), {{"path", item.text()}}) : item;
  Keys keys(entry, "env_file", r);
  const std::string path = r.document.pathOf(item, keys.text("path"));
  const bool is_raw = keys.text("format") == "raw";
  const Result<std::string> text = r.machine.files.read(path).transform(plainLines);
  if (!keys.flag("required", true) && !text && text.error().code == Code::kNotFound) return;
  const Result<void> added = text.and_then([&](const std::string& lines) -> Result<void> {
    if (!is_raw)
      return addEnvFile(path, lines, r.document.scopeOf(item).marked, r.service.env,
                        r.project.notes);
    if (lines.contains('\0')) return fail(Code::kBadInput, "{}: it is not UTF-8 text", path);
    for (const std::string_view line : splitAt(lines, "\n"))
      if (const size_t equals = line.find('=');
          equals != std::string_view::npos && !line.starts_with('#'))
        r.service.env[std::string(line.substr(0, equals))] =
            withOrigin(line.substr(0, equals), line.substr(equals + 1));
    return {};
  });
  if (!added) r.problems.add(item.where(), "env_file: " + printable(added.error().message, 400));
  for (const auto& [name, value] : r.service.env) r.spend(value.size(), item.where());
}

void checkEnvironment(const Reading& r) {
  for (const auto& [name, marked] : r.service.env) {
    const std::string value = plainText(marked);
    if (findBadByte(value))
      r.problems.add(r.service.where,
                     fmt::format("the value of {} is not UTF-8 text", printable(name)));
    if (name.size() + value.size() >= kMaxArgumentBytes)
      r.problems.add(r.service.where,
                     fmt::format("the value of {} is longer than Linux allows", printable(name)),
                     "put it into a mounted file");
  }
}

void readBuild(const Node& node, const Reading& r) {
  Keys keys(node, "build", r);
  ImageBuild& build = r.service.build.emplace();
  build.context = keys.text("context");
  const bool is_remote = containsAny(build.context, ":// git@");
  if (!is_remote)
    build.context =
        r.document.pathOf(build.context.empty() ? node : keys.get("context"), build.context);
  const std::string named = keys.text("dockerfile");
  const std::string dockerfile = joinPath(build.context, named.empty() ? "Dockerfile" : named);
  if (!named.empty()) build.options = {"-f", is_remote ? named : dockerfile};
  for (const char* option : {"target", "network"})
    if (!keys.text(option).empty())
      build.options.push_back(fmt::format("--{}={}", option, keys.text(option)));
  addVariables(keys.entries("args"), build.arguments, r);
  keys.refuse("dockerfile_inline", "put it into a Dockerfile");
  for (const char* key : {"secrets", "ssh", "additional_contexts"})
    keys.ignore(key, "add it to the `docker build` command");
  r.service.dockerfile = readDockerfile(r.machine.files.read(dockerfile).value_or(""));
}

void readImage(Keys& keys, const Reading& r) {
  Service& service = r.service;
  service.image = keys.text("image");
  if (const auto name = keys.parsed("image", parseImageName)) service.release = *name;
  if (const Node& build = keys.get("build"); !build.isNull()) readBuild(build, r);
  if (!keys.get("image").isNull() || !keys.get("provider").isNull()) return;
  if (!service.build)
    r.problems.add(service.where,
                   fmt::format("{} has neither `image` nor `build`", printable(service.name)));
  service.image = fmt::format("{}-{}", r.project.name, plainName(service.name));
}

std::optional<Words> readCommandLine(Keys& keys, const char* key) {
  return keys.get(key).isSequence() ? keys.words(key) : keys.parsed(key, splitCommand);
}

void readHealthCheck(Keys keys, const Reading& r) {
  HealthCheck& health = r.service.health;
  const Node& node = keys.get("test");
  Words test = node.text().empty() ? keys.words("test") : Words{"CMD-SHELL", node.text()};
  if (!test.empty()) test[0] = plainText(test[0]);
  health.is_disabled = keys.flag("disable") || (!test.empty() && test[0] == "NONE");
  if (!test.empty() && !health.is_disabled) {
    if (test.size() < 2 || !isOneOf(test[0], "CMD CMD-SHELL"))
      r.problems.add(node.where(), "healthcheck.test: expected CMD or CMD-SHELL, and a command");
    if (test[0] == "CMD-SHELL") health.command = {"/bin/sh", "-c"};
    health.command.insert(health.command.end(), test.begin() + 1, test.end());
  }
  const Millis day = std::chrono::hours(24);
  const auto span = [&](const char* key, Millis otherwise) {
    const Millis given = keys.parsed(key, parseTimeSpan).value_or(Millis(0));
    return given > Millis(0) ? std::min(given, day) : otherwise;
  };
  health.timeout = span("timeout", health.timeout);
  health.fails_after =
      std::min(day, span("start_period", Millis(0)) +
                        span("interval", Millis(30'000)) * keys.number("retries").value_or(3));
  keys.allowOnly("start_interval");
}

void readRestartPolicy(Keys& keys, const char* key, const Reading& r) {
  const std::string text = keys.text(key);
  const Location& where = keys.get(key).where();
  if (isOneOf(text, "always unless-stopped any"))
    r.service.restart = "always";
  else if (isOneOf(text, "no none false"))
    r.service.restart = "never";
  else if (text.substr(0, text.find(':')) == "on-failure")
    r.service.restart = "on-failure";
  else if (!text.empty())
    r.problems.add(where, fmt::format("\"{}\" is not a restart policy", printable(text)),
                   "write no, always, on-failure or unless-stopped");
  if (containsAny(text, ":")) r.project.ignored.add(where, "the number of restarts");
}

void readResources(Keys& keys, const char* memory, Node& settings) {
  if (const uint64_t bytes = keys.parsed(memory, parseByteCount).value_or(0); bytes > 0)
    setMember(settings, "limits", "memory", textNode(keys.get(memory).where(), exactSize(bytes)));
  if (const std::string cpus = keys.text("cpus"); cpus.find_first_not_of("0.") != std::string::npos)
    setMember(
        settings, "limits", "cpu",
        textNode(keys.get("cpus").where(), fmt::format("{}{}", cpus[0] == '.' ? "0" : "", cpus)));
}

void readReservation(Keys& keys, const char* key, Node& settings) {
  if (const uint64_t bytes = keys.parsed(key, parseByteCount).value_or(0); bytes > 0)
    setMember(settings, "limits", "reserve", textNode(keys.get(key).where(), exactSize(bytes)));
}

void readCpusAndOomScore(Keys& keys, Node& settings) {
  for (const auto& [theirs, ours] : {std::pair("cpuset", "cpus"), {"oom_score_adj", "oom_score"}})
    if (const std::string text = keys.text(theirs); !text.empty())
      setMember(settings, "limits", ours, textNode(keys.get(theirs).where(), text));
}

void readDeploy(Keys keys, const Reading& r) {
  r.service.replicas = static_cast<int>(keys.number("replicas").value_or(r.service.replicas));
  Keys policy = keys.map("restart_policy");
  readRestartPolicy(policy, "condition", r);
  Keys resources = keys.map("resources");
  Keys limits = resources.map("limits");
  readResources(limits, "memory", r.service.settings);
  Keys reservations = resources.map("reservations");
  readReservation(reservations, "memory", r.service.settings);
  reservations.refuse("devices", "a container gets no devices");
}

// A manifest has one number, so a program gets all that it could have asked for.
void readUlimits(Keys keys, Node& settings) {
  for (const char* name : {"nofile", "nproc", "core", "memlock", "stack"}) {
    const Node& given = keys.get(name);
    const Node& limit = given.isMap() ? memberOf(given, "hard") : given;
    if (limit.text() == "-1" && isOneOf(name, "nofile nproc"))
      keys.ignore(name, "it cannot be unlimited");
    else if (!limit.isNull())
      setMember(settings, "limits", name,
                textNode(limit.where(), limit.text() == "-1" ? "unlimited" : limit.text()));
  }
}

void readSettings(Keys& keys, Node& settings) {
  const auto with = [&](const char* key, std::string text) {
    return textNode(keys.get(key).where(), std::move(text));
  };
  for (const auto& [key, ours] :
       {std::pair("user", "user"), {"working_dir", "workdir"}, {"hostname", "hostname"}})
    if (keys.text(key).find_first_not_of(':') != std::string::npos)
      setMember(settings, ours, with(key, keys.text(key)));
  for (const char* key : {"init", "read_only"})
    if (keys.flag(key)) setMember(settings, key, with(key, "true"));
  if (const uint64_t bytes = keys.parsed("shm_size", parseByteCount).value_or(0); bytes > 0)
    setMember(settings, "shm_size", with("shm_size", exactSize(bytes)));
  std::set<std::string> capabilities;
  for (const std::string& name : keys.words("cap_add"))
    if (capabilities.insert(toLowerAscii(name)).second)
      appendItem(settings, "capabilities", with("cap_add", toLowerAscii(name)));
  if (!keys.text("stop_signal").empty())
    setMember(settings, "stop", "signal", keys.get("stop_signal"));
  if (const auto grace = keys.parsed("stop_grace_period", parseTimeSpan))
    setMember(settings, "stop", "grace", with("stop_grace_period", formatDuration(*grace)));
  readResources(keys, "mem_limit", settings);
  readReservation(keys, "mem_reservation", settings);
  readUlimits(keys.map("ulimits"), settings);
}

void readPrivileges(Keys& keys, const Reading& r) {
  keys.refuse("privileged", "there are no privileged containers; run the program without an image");
  keys.refuse("devices device_cgroup_rules gpus", "a container gets no devices");
  keys.refuse("use_api_socket provider models credential_spec", "the hosts run no Docker");
  keys.refuse("group_add", "a container has only the groups of its image; try `user: USER:GROUP`");
  keys.refuse("pre_start post_start pre_stop", "remove it, and see `hooks` in the manifest");
  if (keys.text("runtime") != "runc") keys.refuse("runtime", "containers run with runc or crun");
  for (const char* key : {"pid", "ipc", "uts", "cgroup"})
    if (!isOneOf(keys.text(key), "private shareable"))
      keys.refuse(key, "a container does not share this namespace");
  for (const Node::Member& sysctl : keys.entries("sysctls")) {
    const std::string name = "sysctls." + printable(sysctl.key);
    if (containsAny(name, "net.core. net.ipv4.tcp_ disable_ipv6 ip_unprivileged_port_start"))
      r.project.ignored.add(sysctl.where, name);
    else
      r.refuse(sysctl.where, name + ": a container cannot set it");
  }
  for (const Node& option : keys.list("security_opt")) {
    if (option.text().starts_with("no-new-privileges") && !option.text().ends_with("false"))
      continue;
    r.project.ignored.add(option.where(), "security_opt " + printable(option.text()),
                          "every container has the default seccomp profile, and no-new-privileges "
                          "unless it has `setuid: true`");
  }
  keys.ignore("cap_drop", "root keeps Docker's default capabilities, except NET_RAW and MKNOD");
}

}  // namespace

Dockerfile readDockerfile(std::string_view text) {
  Dockerfile found;
  bool is_new_stage = false;
  for (const std::string_view line : splitAt(text, "\r\n")) {
    std::vector<std::string_view> words = splitAt(line.substr(0, line.find('#')), " \t[],\"");
    std::erase_if(words,
                  [](std::string_view word) { return word.empty() || word.starts_with("--"); });
    if (words.size() < 2 || findBadByte(line)) continue;
    const std::string instruction = toLowerAscii(words[0]);
    words.erase(words.begin());
    found.has_entrypoint |= instruction == "entrypoint";
    found.copies_context |=
        isOneOf(instruction, "copy add") && (words[0] == "." || words[0] == "./");
    if (instruction == "healthcheck") found.has_health_check = words[0] != "NONE";
    if (instruction == "from") {
      is_new_stage = true;
      found.base = words[0].substr(0, words[0].rfind(':'));
      found.volumes.clear();
    } else if (instruction == "expose") {
      if (std::exchange(is_new_stage, false)) found.ports.clear();
      found.ports.insert(found.ports.end(), words.begin(), words.end());
    } else if (instruction == "volume" && !containsAny(line, "$ \\")) {
      for (const std::string_view path : words)
        found.volumes.push_back(joinPath("/", std::string(path)));
    }
  }
  return found;
}

void readService(const Node& node, const Reading& reading) {
  Service& service = reading.service;
  Keys keys(node, "", reading);
  keys.get("extends");
  keys.list("profiles");
  readImage(keys, reading);
  service.entrypoint = readCommandLine(keys, "entrypoint");
  if (service.entrypoint == Words{""}) service.entrypoint = Words();
  service.command = readCommandLine(keys, "command").value_or(Words());
  for (const Node& item : keys.list("env_file")) readEnvFile(item, reading);
  addVariables(keys.entries("environment"), service.env, reading);
  checkEnvironment(reading);
  readHealthCheck(keys.map("healthcheck"), reading);
  readRestartPolicy(keys, "restart", reading);
  readSettings(keys, service.settings);
  service.replicas = static_cast<int>(keys.number("scale").value_or(1));
  readDeploy(keys.map("deploy"), reading);
  readNetwork(keys, reading);
  readMounts(keys, reading);
  readPrivileges(keys, reading);
  readCpusAndOomScore(keys, reading.service.settings);
  keys.ignore("platform", "for another architecture than this machine's, use 'release add --arch'");
  keys.allowOnly(
      "annotations attach blkio_config cgroup_parent cpu_count cpu_percent cpu_period cpu_quota "
      "cpu_rt_period cpu_rt_runtime cpu_shares develop domainname isolation label_file "
      "labels logging mem_swappiness memswap_limit oom_kill_disable "
      "pids_limit pull_policy pull_refresh_after stdin_open storage_opt tty userns_mode");
}

}  // namespace cctl::compose
