#include <algorithm>
#include <charconv>
#include <set>

#include "model/config/defaults.h"
#include "model/core/consul_service.h"
#include "model/core/habits.h"
#include "model/core/signals.h"
#include "model/parse/check_replica_set.h"
#include "model/parse/merge.h"
#include "model/parse/read_backup.h"
#include "model/parse/read_build.h"
#include "model/parse/read_container.h"
#include "model/parse/read_guests.h"
#include "model/parse/read_ingress.h"
#include "model/parse/read_limits.h"
#include "model/parse/read_links.h"
#include "model/parse/read_scheduling.h"
#include "model/parse/read_secrets.h"
#include "model/parse/read_vars_for.h"
#include "model/parse/read_workload.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"
#include "model/plan/batch_rule.h"

namespace cctl {
namespace {

using std::chrono::hours;

constexpr Millis kDay = hours(24);
constexpr size_t kMaxPorts = 64;

bool isUpper(char c) { return c >= 'A' && c <= 'Z'; }
bool isLower(char c) { return c >= 'a' && c <= 'z'; }
bool isDigit(char c) { return c >= '0' && c <= '9'; }

// ---- small texts ----

// Set by the shim for every process.
bool isReservedEnvironment(std::string_view name, bool in_container) {
  if (in_container) return name.starts_with("CLUSTERCTL_");
  return name.substr(0, 11) == "CLUSTERCTL_" || name.substr(0, 7) == "LISTEN_" ||
         name == "NOTIFY_SOCKET" || name == "WATCHDOG_USEC" || name == "WATCHDOG_PID";
}

// Images take settings such as "discovery.type" from their environment.
bool isImageVariable(std::string_view name) {
  return !name.empty() && name.find_first_of("= \t\r\n") == std::string_view::npos;
}

// NAME, or NAME@DOMAIN as sssd calls the users of a directory.
bool isUserName(std::string_view text) {
  const auto taken = [](char c) {
    return isUpper(c) || isLower(c) || isDigit(c) || c == '_' || c == '-' || c == '.';
  };
  const auto is_part = [&](std::string_view part, size_t longest) {
    return !part.empty() && part.size() <= longest && part[0] != '-' && part[0] != '.' &&
           std::all_of(part.begin(), part.end(), taken);
  };
  const size_t at = text.find('@');
  if (at == std::string_view::npos) return is_part(text, 32);
  return is_part(text.substr(0, at), 64) && is_part(text.substr(at + 1), 190);
}

// YAML 1.2 writes octal numbers as 0o644.
std::string_view withoutOctalPrefix(std::string_view text) {
  return text.starts_with("0o") ? text.substr(2) : text;
}

Result<mode_t> parseMode(std::string_view written) {
  const std::string_view text = withoutOctalPrefix(written);
  const bool octal =
      (text.size() == 3 || text.size() == 4) &&
      std::all_of(text.begin(), text.end(), [](char c) { return c >= '0' && c < '8'; });
  if (!octal || (text.size() == 4 && text[0] != '0'))
    return fail(Code::kBadInput, "\"{}\" is not a file mode; write like \"0640\"",
                printable(written));
  mode_t mode = 0;
  for (const char c : text) mode = mode * 8 + static_cast<mode_t>(c - '0');
  return mode;
}

// The shim owns the log files and must be able to append to them and read them back.
Result<int> parseLogMode(std::string_view text) {
  CCTL_TRY(const mode_t mode, parseMode(text));
  if ((mode & 0711u) != 0600u)
    return fail(Code::kBadInput,
                "{} must let the owner read and write, and nobody execute; use a mode such as "
                "\"0640\"",
                text);
  return static_cast<int>(mode);
}

// The value of a Host header: a name or an address, with an optional port.
Result<std::string> parseHostHeader(std::string_view text) {
  const auto allowed = [](char c) {
    return isUpper(c) || isLower(c) || isDigit(c) ||
           std::string_view("-._:[]").find(c) != std::string_view::npos;
  };
  if (text.empty() || text.size() > 255 || !std::all_of(text.begin(), text.end(), allowed))
    return fail(Code::kBadInput,
                "\"{}\" is not a host name; use a value such as example.com or example.com:8080",
                printable(text));
  return std::string(text);
}

struct Backoff {
  Millis first, most;
};

// "100ms..30s", or one duration for always the same.
Result<Backoff> parseBackoff(std::string_view text) {
  const size_t dots = text.find("..");
  CCTL_TRY(const Millis first, parseDuration(text.substr(0, dots)));
  Millis most = first;
  if (dots != std::string_view::npos) {
    CCTL_TRY(most, parseDuration(text.substr(dots + 2)));
  }
  if (first < Millis(1) || most < first || most > kDay)
    return fail(Code::kBadInput,
                "\"{}\" does not rise from 1ms or more to 1d or less; write like "
                "100ms..30s",
                text);
  return Backoff{first, most};
}

struct RestartLimit {
  int count;
  Millis window;
};

// "10 in 1m"
Result<RestartLimit> parseRestartLimit(std::string_view text) {
  const size_t in = text.find(" in ");
  const auto count = in == std::string_view::npos ? std::nullopt : parseInteger(text.substr(0, in));
  if (!count || *count < 1 || *count > 100'000)
    return fail(Code::kBadInput, "\"{}\" is not a limit; write like \"10 in 1m\", with 1 to 100000",
                printable(text));
  CCTL_TRY(const Millis window, parseDuration(text.substr(in + 4)));
  if (window < Millis(1) || window > kDay)
    return fail(Code::kBadInput, "{} is not between 1ms and 1d", formatDuration(window));
  return RestartLimit{static_cast<int>(*count), window};
}

// "admin:/healthz"
Result<HttpProbe> parseHttpProbe(std::string_view text) {
  const size_t colon = text.find(':');
  if (colon == std::string_view::npos || colon == 0 || text.substr(colon + 1, 1) != "/" ||
      text.find_first_of(" \t\r\n") != std::string_view::npos)
    return fail(Code::kBadInput,
                "\"{}\" is not a port's name and a path; write like \"admin:/healthz\"",
                printable(text));
  return HttpProbe{std::string(text.substr(0, colon)), std::string(text.substr(colon + 1))};
}

// "main", or "main:/shop.Orders"
Result<GrpcProbe> parseGrpcProbe(std::string_view text) {
  constexpr size_t kLongestService = 255;
  const size_t colon = text.find(':');
  if (colon == std::string_view::npos) return GrpcProbe{std::string(text)};
  const std::string_view service = text.substr(std::min(colon + 2, text.size()));
  if (colon == 0 || text.substr(colon + 1, 1) != "/" || service.starts_with('/') ||
      service.size() > kLongestService || text.find_first_of(" \t\r\n") != std::string_view::npos)
    return fail(Code::kBadInput,
                "\"{}\" is not a port's name with an optional service; write like main or "
                "\"main:/shop.Orders\"",
                printable(text));
  return GrpcProbe{std::string(text.substr(0, colon)), std::string(service)};
}

// "2", "0.5", "1.25" → thousandths. The kernel shares processors out in steps of a hundredth.
Result<int> parseProcessors(std::string_view text) {
  const size_t dot = std::min(text.find('.'), text.size());
  std::string fraction(text.substr(std::min(dot + 1, text.size())));
  const bool digits = fraction.size() <= 3 && (dot == text.size() || !fraction.empty()) &&
                      std::all_of(fraction.begin(), fraction.end(), isDigit);
  const auto whole = parseInteger(text.substr(0, dot));
  if (!digits || !whole || *whole > 4096)
    return fail(Code::kBadInput, "\"{}\" is not a number of CPUs; write like 2 or 0.5",
                printable(text));
  fraction.resize(3, '0');
  const int thousandths = static_cast<int>(*whole) * 1000 + std::stoi(fraction);
  if (thousandths < 10 || thousandths > 4'096'000)
    return fail(Code::kBadInput, "{} is not between 0.01 and 4096 CPUs", text);
  return thousandths;
}

Result<int> parseUmask(std::string_view written) {
  const std::string_view text = withoutOctalPrefix(written);
  int value = -1;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value, 8);
  if (error == std::errc() && end == text.data() + text.size() && value >= 0 && value <= 0777)
    return value;
  return fail(Code::kBadInput, "\"{}\" is not an octal number from 000 to 777", printable(written));
}

Result<std::string> parseUser(std::string_view text) {
  if (!isUserName(text)) return fail(Code::kBadInput, "\"{}\" is not a user name", printable(text));
  return std::string(text);
}

// USER or USER:GROUP.
Result<std::string> parseImageUser(std::string_view text) {
  const size_t colon = text.find(':');
  CCTL_CHECK(parseUser(text.substr(0, colon)));
  if (colon != std::string_view::npos) CCTL_CHECK(parseUser(text.substr(colon + 1)));
  return std::string(text);
}

// ---- the parts of a manifest, in the order of the interface ----

class ManifestReader {
 public:
  ManifestReader(const Node& node, Problems& problems)
      : map_(node, "service", problems), problems_(problems) {}

  Manifest read(ServiceName name, const Node& node, Defaults defaults) {
    manifest_.defaults = defaults;
    manifest_.service = std::move(name);
    manifest_.where = node.where();
    manifest_.source = withoutKeys(node, {"build"});
    readPlace();
    readRun();
    readPorts();
    readConfig();
    readDependsOn();
    readConnect();
    if (const Node* route = map_.find("route"))
      manifest_.routes = readRoutes(*route, manifest_, problems_);
    readEnvironment();
    if (const Node* user = map_.find("user"))
      manifest_.user = readParsed(*user, "user", hasImage() ? parseImageUser : parseUser, problems_)
                           .value_or("");
    if (const Node* umask = map_.find("umask"))
      manifest_.umask = readParsed(*umask, "umask", parseUmask, problems_);
    readLimits();
    readHealth();
    readRestart();
    readStop();
    if (const Node* boot = map_.find("boot"))
      manifest_.boot_waits =
          readChoice<bool>(*boot, "boot", {{"start", false}, {"wait", true}}, problems_)
              .value_or(false);
    readUpgrade();
    waitForConsulCaches();
    readOnChange();
    readLogs();
    if (const Node* vars = map_.find("vars")) manifest_.vars = readVars(*vars, "vars", problems_);
    if (const Node* entries = map_.find("vars_for"))
      manifest_.vars_for = readVarsFor(*entries, problems_);
    if (const Node* secrets = map_.find("secrets"))
      readSecrets(*secrets, manifest_.secrets, manifest_.secret_sources, problems_);
    if (const Node* from = map_.find("secrets_from"))
      manifest_.secrets_from = readSecretSource(*from, "secrets_from", problems_);
    readWorkload(map_, manifest_);
    readContainer(map_, manifest_);
    checkKeysOfGuest(manifest_, problems_);
    readBackup(map_, manifest_);
    readPrimary();
    readBuildSettings(map_, manifest_);
    addRouteToMasters(manifest_);
    map_.finish();
    applyDefaults(manifest_);
    return std::move(manifest_);
  }

  const Node* requireService() { return map_.require("service", "`service: my-service`"); }
  // The loader has split an application already. This lists the key in the hint for a typo.
  void allowProcesses() { map_.find("processes"); }

 private:
  bool hasImage() const { return manifest_.source.find("image") != nullptr; }

  // A map under `key`; nothing when absent.
  std::optional<MapReader> section(MapReader& parent, std::string_view key) {
    const Node* node = parent.find(key);
    if (node == nullptr) return std::nullopt;
    return std::optional<MapReader>(std::in_place, *node, parent.pathOf(key), problems_);
  }

  void readPlace() {
    readDataOf(map_, manifest_);
    const Node* node = manifest_.isGuest() ? map_.find("place")
                                           : map_.require("place", "`place: {hosts: [host1]}`");
    if (node == nullptr) return;
    MapReader place(*node, "service:place", problems_);
    manifest_.place.where = node->where();
    if (const Node* group = place.find("group"))
      manifest_.place.group = readText(*group, "place.group", problems_).value_or("");
    if (const Node* hosts = place.find("hosts")) readPlaceHosts(*hosts);
    if (const Node* count = place.find("count"))
      if (const auto n = readInteger(*count, "place.count", 1, 10'000, problems_))
        manifest_.place.count = static_cast<int>(*n);
    if (const Node* per_host = place.find("per_host"))
      if (const auto n = readInteger(*per_host, "place.per_host", 1, 1'000, problems_))
        manifest_.place.per_host = static_cast<int>(*n);
    if (const Node* spread = place.find("spread"))
      manifest_.place.spread = readText(*spread, "place.spread", problems_).value_or("");
    if (const Node* apart = place.find("apart")) readApart(*apart);
    place.finish();
    checkPlace(*node);
  }

  void readApart(const Node& node) {
    if (!readList(node, "place.apart", "[orders]", problems_)) return;
    std::vector<ServiceName>& apart = manifest_.place.apart;
    for (const Node& item : node.items())
      if (const auto name = readParsed(item, "place.apart", parseServiceName, problems_);
          name && !std::ranges::contains(apart, *name))
        apart.push_back(*name);
  }

  void readPlaceHosts(const Node& node) {
    std::set<HostName> seen;
    for (auto& [name, where] : readNodeSets(node, "place.hosts", problems_)) {
      const HostName host(name);
      if (!seen.insert(host).second)
        problems_.add(where, fmt::format("place.hosts: {} is named twice", name),
                      "remove one; for several instances on a host write per_host");
      else
        manifest_.place.hosts.push_back(host);
    }
  }

  void checkPlace(const Node& node) {
    if (!node.isMap()) return;
    const bool group = node.find("group") != nullptr, hosts = node.find("hosts") != nullptr;
    const bool count = node.find("count") != nullptr, per_host = node.find("per_host") != nullptr;
    if (group == hosts && (group || !manifest_.isGuest()))
      problems_.add(node.where(), group ? "place has both group and hosts" : "place has no hosts",
                    "write one of {group: NAME, count: 3} and {hosts: [host1]}");
    if (count && per_host)
      problems_.add(node.where(), "place has both count and per_host", "keep one of them");
    if (hosts && count && !manifest_.isGuest())
      problems_.add(node.where(),
                    "place.count goes with a group; a list of hosts gets per_host each",
                    "write per_host in place of count, or name a group");
    if (hosts && node.find("spread") != nullptr)
      problems_.add(node.where(), "place.spread goes with a group", "remove it");
    if (group && !count && !per_host) manifest_.place.count = 1;
    if (manifest_.isGuest() && per_host) manifest_.place.count = manifest_.place.per_host;
  }

  void readRun() {
    if (const Node* run =
            hasImage() ? map_.find("run") : map_.require("run", "`run: [bin/server]`"))
      manifest_.run = readCommand(*run, "run", problems_);
    if (manifest_.run.empty() || hasImage()) return;
    const TemplateText& program = manifest_.run[0];
    if (!program.text.empty() && program.text[0] != '/' && program.text.substr(0, 2) != "{{" &&
        !isPathBelow(program.text))
      problems_.add(program.where, "run: the program's path leaves the release",
                    "write it like bin/server, or in full from /");
  }

  void readPorts() {
    const Node* node = map_.find("ports");
    if (node == nullptr) return;
    MapReader ports(*node, "service:ports", problems_);
    std::set<std::string> variables;
    if (node->members().size() > kMaxPorts)
      return problems_.add(node->where(), fmt::format("ports: more than {}", kMaxPorts),
                           "name fewer");
    for (const Node::Member& member : node->members()) {
      checkPortName(member, variables);
      readPort(member.key, member.value);
    }
  }

  void checkPortName(const Node::Member& member, std::set<std::string>& variables) {
    std::string variable = member.key;
    std::replace(variable.begin(), variable.end(), '-', '_');
    std::transform(variable.begin(), variable.end(), variable.begin(),
                   [](char c) { return isLower(c) ? static_cast<char>(c - 'a' + 'A') : c; });
    if (!isPartName(member.key) || member.key.size() > 32)
      problems_.add(member.where,
                    fmt::format("ports: \"{}\" is not a port's name", printable(member.key)),
                    "use letters, digits, '_' and '-', at most 32");
    else if (!variables.insert(variable).second)
      problems_.add(
          member.where,
          fmt::format("ports: {} and another would both be PORT_{}", member.key, variable),
          "rename one");
  }

  void readPort(const std::string& name, const Node& node) {
    const std::string what = "ports." + name;
    if (node.isMap()) return readPortMap(name, node);
    readPortNumber({name, std::nullopt, false}, node, what);
  }

  // {socket: true, port: auto|N, local: true, protocol: udp}
  void readPortMap(const std::string& name, const Node& node) {
    const std::string what = "ports." + name;
    MapReader map(node, "service:" + what, problems_);
    Port port{name, std::nullopt, false};
    const Node* socket = map.find("socket");
    if (socket != nullptr)
      port.socket = readTruth(*socket, what + ".socket", problems_).value_or(false);
    const Node* number = map.find("port");
    for (const char* key : {"inside", "optional", "all_addresses"})
      map.find(key);  // see readContainer()
    if (const Node* local = map.find("local")) {
      port.local = readTruth(*local, what + ".local", problems_).value_or(false);
      if (port.local && port.socket && manifest_.service.str() != kConsulService)
        problems_.add(local->where(),
                      what +
                          ": local cannot be combined with socket, because the shim binds a "
                          "passed socket to all addresses",
                      "remove one of them");
    }
    if (const Node* accepted = map.find("public")) {
      port.is_public = readTruth(*accepted, what + ".public", problems_).value_or(false);
      if (port.is_public && port.local)
        problems_.add(accepted->where(), what + ": a port cannot be both local and public",
                      "remove one of them");
    }
    if (const Node* protocol = map.find("protocol")) {
      port.udp = readChoice<bool>(*protocol, what + ".protocol", {{"tcp", false}, {"udp", true}},
                                  problems_)
                     .value_or(false);
      if (port.udp && port.socket)
        problems_.add(protocol->where(), what + ": a UDP port cannot be a passed socket",
                      "remove socket, and let the service bind the port");
    }
    map.finish();
    if (node.members().empty())
      problems_.add(node.where(), what + ": says neither socket nor port",
                    "write auto, a number, or {socket: true}");
    if (number != nullptr) return readPortNumber(std::move(port), *number, what + ".port");
    manifest_.ports.push_back(std::move(port));
  }

  void readPortNumber(Port port, const Node& node, const std::string& what) {
    const auto text = readText(node, what, problems_);
    if (!text) return;
    const auto number = parseInteger(*text);
    for (const Port& other : manifest_.ports)
      if (number && other.fixed == *number && other.udp == port.udp)
        problems_.add(node.where(),
                      fmt::format("{}: {} is port {} already", what, other.name, *number),
                      "give them different numbers");
    const bool valid = number && *number >= 1 && *number <= 65535;
    if (!valid && *text != "auto")
      return problems_.add(node.where(),
                           fmt::format("{}: \"{}\" is not a port", what, printable(*text)),
                           "write auto, or a number from 1 to 65535");
    if (valid) port.fixed = static_cast<uint16_t>(*number);
    manifest_.ports.push_back(std::move(port));
  }

  void readConfig() {
    const Node* node = map_.find("config");
    if (node == nullptr) return;
    const auto items =
        readList(*node, "config", "[{template: a.conf.mustache, path: a.conf}]", problems_);
    if (!items) return;
    std::set<std::string> paths;
    for (const Node* item : *items) {
      ConfigFile file = readConfigFile(*item);
      if (!file.path.empty() && !paths.insert(file.path).second)
        problems_.add(file.where, fmt::format("config: {} is written twice", file.path),
                      "remove one");
      manifest_.config.push_back(std::move(file));
    }
  }

  ConfigFile readConfigFile(const Node& node) {
    ConfigFile file;
    file.where = node.where();
    MapReader map(node, "service:config", problems_);
    const Node* verbatim = map.find("file");
    const Node* rendered =
        verbatim != nullptr
            ? map.find("template")
            : map.require("template", "`template: a.conf.mustache`, or `file: a.conf` for a copy");
    if (verbatim != nullptr && rendered != nullptr)
      problems_.add(node.where(), "config: an entry has both template and file",
                    "keep template to render the file, or file to copy it unchanged");
    file.verbatim = verbatim != nullptr;
    if (const Node* name = file.verbatim ? verbatim : rendered) {
      file.template_name =
          readText(*name, file.verbatim ? "config.file" : "config.template", problems_)
              .value_or("");
      file.where = name->where();
    }
    if (const Node* path = map.require("path", "`path: a.conf`")) {
      file.path = readText(*path, "config.path", problems_).value_or("");
      if (!file.path.empty() && !isPathBelow(file.path))
        problems_.add(
            path->where(),
            fmt::format("config.path: \"{}\" leaves the conf directory", printable(file.path)),
            "write a relative path without \"..\"");
    }
    if (const Node* mode = map.find("mode"))
      file.mode = readParsed(*mode, "config.mode", parseMode, problems_).value_or(0644);
    if (const Node* reload = map.find("reload"))
      file.reloads = readTruth(*reload, "config.reload", problems_).value_or(true);
    map.find("mount");  // see readContainer()
    map.finish();
    return file;
  }

  void readDependsOn() {
    const Node* node = map_.find("depends_on");
    if (node == nullptr) return;
    const auto items = readList(*node, "depends_on", "[puzzle-store]", problems_);
    if (!items) return;
    for (const Node* item : *items) {
      const auto name = readParsed(*item, "depends_on", parseServiceName, problems_);
      if (name && !dependencies_.insert(*name).second)
        problems_.add(item->where(), fmt::format("depends_on: {} is named twice", *name),
                      "remove one");
      else if (name)
        manifest_.depends_on.push_back(*name);
    }
  }

  void readConnect() {
    if (const Node* node = map_.find("connect")) manifest_.links = readLinks(*node, problems_);
    for (const ServiceLink& link : manifest_.links)
      if (link.ordered && dependencies_.insert(link.target).second)
        manifest_.depends_on.push_back(link.target);
  }

  void readEnvironment() {
    const Node* node = map_.find("env");
    if (node == nullptr) return;
    MapReader env(*node, "service:env", problems_);
    for (const Node::Member& member : node->members()) {
      if (!(hasImage() ? isImageVariable : isEnvironmentName)(member.key))
        problems_.add(member.where,
                      fmt::format("env: \"{}\" is not a variable's name", printable(member.key)),
                      "use letters, digits and '_', not beginning with a digit");
      else if (isReservedEnvironment(member.key, hasImage()))
        problems_.add(member.where, fmt::format("env: {} is set by clusterctl", member.key),
                      "use another name");
      else if (auto text = readTemplateText(member.value, "env." + member.key, problems_))
        manifest_.env[member.key] = std::move(*text);
    }
  }

  void readLimits() {
    auto limits = section(map_, "limits");
    if (!limits) return;
    if (const Node* nofile = limits->find("nofile"))
      if (const auto n = readInteger(*nofile, "limits.nofile", 16, 1 << 30, problems_))
        manifest_.limits.nofile = static_cast<uint64_t>(*n);
    if (const Node* nproc = limits->find("nproc"))
      if (const auto n = readInteger(*nproc, "limits.nproc", 1, 1 << 30, problems_))
        manifest_.limits.nproc = static_cast<uint64_t>(*n);
    manifest_.limits.core = readSizeLimit(*limits, "core", 0);
    manifest_.limits.memlock = readSizeLimit(*limits, "memlock", 0);
    manifest_.limits.stack = readSizeLimit(*limits, "stack", 64 << 10);
    if (const Node* memory = limits->find("memory"))
      manifest_.limits.memory =
          readSize(*memory, "limits.memory", uint64_t{1} << 20, uint64_t{1} << 44, problems_);
    if (const Node* reserve = limits->find("reserve")) readReserve(*reserve);
    if (const Node* cpu = limits->find("cpu"))
      manifest_.limits.cpu = readParsed(*cpu, "limits.cpu", parseProcessors, problems_);
    manifest_.limits.scheduling = readScheduling(*limits);
    limits->finish();
  }

  void readReserve(const Node& node) {
    Limits& limits = manifest_.limits;
    limits.reserve =
        readSize(node, "limits.reserve", uint64_t{1} << 20, uint64_t{1} << 44, problems_);
    if (limits.memory && limits.reserve > limits.memory)
      problems_.add(node.where(),
                    fmt::format("limits.reserve: {} is more than the instance may use, because "
                                "limits.memory is {}",
                                humanSize(*limits.reserve), humanSize(*limits.memory)),
                    "lower it, or raise limits.memory");
  }

  // "unlimited", or a size of at least `least` bytes.
  std::optional<uint64_t> readSizeLimit(MapReader& limits, const std::string& name,
                                        uint64_t least) {
    const Node* node = limits.find(name);
    if (!node) return std::nullopt;
    if (isKeyword(*node, "unlimited", "limits." + name, problems_)) return Limits::kUnlimited;
    return readSize(*node, "limits." + name, least, uint64_t{1} << 50, problems_);
  }

  void readHealth() {
    auto health = section(map_, "health");
    if (!health) return;
    if (const Node* ready = health->find("ready")) readReady(*ready);
    if (const Node* live = health->find("live")) readLive(*live);
    if (const Node* timeout = health->find("start_timeout"))
      manifest_.health.start_timeout =
          readDuration(*timeout, "health.start_timeout", Millis(100), kDay, problems_)
              .value_or(manifest_.health.start_timeout);
    health->finish();
  }

  void readPrimary() {
    auto primary = section(map_, "primary");
    if (!primary) return;
    if (const Node* http = primary->require("http", "`http: \"api:/primary\"`"))
      if (const auto probe = readParsed(*http, "primary.http", parseHttpProbe, problems_)) {
        checkProbePort(*http, probe->port, "primary");
        manifest_.primary_probe = probe->port + ":" + probe->path;
        checkReplicaSetKeys(manifest_, primary->where(), problems_);
      }
    primary->finish();
  }

  void readReady(const Node& node) {
    if (!hasImage() && isKeyword(node, "off", "health.ready", problems_)) return;
    MapReader ready(node, "service:health.ready", problems_);
    const bool times_check_of_image =
        hasImage() && node.members().size() == 1 && node.find("interval") != nullptr;
    if (auto probe = times_check_of_image ? std::nullopt : readProbe(ready, node, "health.ready"))
      manifest_.health.ready = std::move(*probe);
    if (const Node* timeout = ready.find("timeout")) {
      manifest_.health.ready_timeout =
          readDuration(*timeout, "health.ready.timeout", Millis(10), hours(1), problems_);
      if (std::holds_alternative<NotifyProbe>(manifest_.health.ready))
        problems_.add(timeout->where(), "health.ready.timeout does not apply to a notify probe",
                      "remove it; health.start_timeout limits the wait for READY=1");
    }
    if (const Node* interval = ready.find("interval");
        interval && !isKeyword(*interval, "off", "health.ready.interval", problems_)) {
      manifest_.health.ready_interval =
          readDuration(*interval, "health.ready.interval", Millis(50), kDay, problems_);
      if (std::holds_alternative<NotifyProbe>(manifest_.health.ready))
        problems_.add(interval->where(), "health.ready.interval does not apply to a notify probe",
                      "remove it, or check readiness with tcp, http, grpc or exec");
    }
    ready.finish();
  }

  void readLive(const Node& node) {
    MapReader map(node, "service:health.live", problems_);
    Liveness live;
    const auto probe = readProbe(map, node, "health.live");
    if (probe) live.probe = *probe;
    if (const Node* interval = map.find("interval"))
      live.interval = readDuration(*interval, "health.live.interval", Millis(50), kDay, problems_)
                          .value_or(live.interval);
    if (const Node* timeout = map.find("timeout")) {
      live.timeout = readDuration(*timeout, "health.live.timeout", Millis(10), hours(1), problems_);
      if (std::holds_alternative<NotifyProbe>(live.probe))
        problems_.add(
            timeout->where(),
            "health.live.timeout goes with tcp, http, grpc and exec; nobody is asked here",
            "remove it: WATCHDOG=1 is due within interval × failures");
    }
    if (const Node* failures = map.find("failures"))
      live.failures =
          static_cast<int>(readInteger(*failures, "health.live.failures", 1, 1'000, problems_)
                               .value_or(live.failures));
    map.finish();
    if (probe) manifest_.health.live = std::move(live);
  }

  // The one probe among the keys of `map`.
  std::optional<Probe> readProbe(MapReader& map, const Node& node, const std::string& what) {
    std::optional<Probe> probe;
    size_t named = 0;
    const auto find = [&](std::string_view key) {
      const Node* found = map.find(key);
      named += found != nullptr ? 1 : 0;
      return found;
    };
    if (const Node* tcp = find("tcp"))
      if (const auto port = readText(*tcp, what + ".tcp", problems_)) {
        probe = TcpProbe{*port};
        checkProbePort(*tcp, *port, what);
      }
    if (const Node* http = find("http"))
      if (const auto parsed = readParsed(*http, what + ".http", parseHttpProbe, problems_)) {
        probe = *parsed;
        if (http->text().starts_with("https://"))
          problems_.add(http->where(), what + ".http takes no URL",
                        habitHint("service:" + what, "https", ""));
        else
          checkProbePort(*http, parsed->port, what);
      }
    if (const Node* grpc = find("grpc"))
      if (const auto parsed = readParsed(*grpc, what + ".grpc", parseGrpcProbe, problems_)) {
        probe = *parsed;
        checkProbePort(*grpc, parsed->port, what);
      }
    if (const Node* exec = find("exec"))
      probe = ExecProbe{readCommand(*exec, what + ".exec", problems_)};
    if (const Node* notify = find("notify")) {
      if (readTruth(*notify, what + ".notify", problems_) == false)
        problems_.add(notify->where(), what + ".notify: false is no probe",
                      "write true, or remove it");
      probe = NotifyProbe{};
    }
    // The error for the unknown key `https` says what to write.
    if (map.ok() && named != 1 && node.find("https") == nullptr)
      problems_.add(node.where(), what + " needs exactly one probe",
                    "write one of {tcp: main}, {http: \"admin:/healthz\"}, {grpc: main}, "
                    "{exec: [bin/check]} and {notify: true}");
    readHttpOptions(map, node, probe ? std::get_if<HttpProbe>(&*probe) : nullptr);
    return probe;
  }

  // `http` is nullptr for another kind of probe, and for an invalid one.
  void readHttpOptions(MapReader& map, const Node& node, HttpProbe* http) {
    const auto find = [&](std::string_view key) {
      const Node* found = map.find(key);
      if (found != nullptr && node.find("http") == nullptr)
        problems_.add(found->where(), map.nameOf(key) + " applies only to an http probe",
                      "remove it");
      return http != nullptr ? found : nullptr;
    };
    if (const Node* host = find("host"))
      http->host = readParsed(*host, map.nameOf("host"), parseHostHeader, problems_).value_or("");
    if (const Node* status = find("status"))
      http->statuses = readStatuses(*status, map.nameOf("status"));
  }

  // One status or a list. Sorted, so that reordering the list restarts nothing.
  std::vector<int> readStatuses(const Node& node, const std::string& what) {
    std::set<int> statuses;
    const auto add = [&](const Node& item) {
      if (const auto status = readInteger(item, what, 200, 599, problems_))
        statuses.insert(static_cast<int>(*status));
    };
    if (!node.isSequence())
      add(node);
    else if (node.items().empty())
      problems_.add(node.where(), what + ": the list is empty",
                    "list the accepted statuses, such as [200, 204]");
    for (const Node& item : node.items()) add(item);
    return {statuses.begin(), statuses.end()};
  }

  void checkProbePort(const Node& node, const std::string& port, const std::string& what) {
    if (const Port* probed = manifest_.findPort(port); probed != nullptr && probed->udp)
      return problems_.add(node.where(), fmt::format("{}: {} is a UDP port", what, port),
                           "probe a TCP port, or use an exec or notify probe");
    const Node* ports = manifest_.source.find("ports");
    std::vector<std::string> names;
    if (ports != nullptr)
      for (const Node::Member& member : ports->members()) names.push_back(member.key);
    if (std::find(names.begin(), names.end(), port) != names.end()) return;
    problems_.add(node.where(),
                  fmt::format("{}: the service has no port \"{}\"", what, printable(port)),
                  spellingHint(port, names,
                               names.empty() ? "add it to ports"
                                             : fmt::format("it has {}", fmt::join(names, ", "))));
  }

  void readRestart() {
    auto restart = section(map_, "restart");
    if (!restart) return;
    Restart& value = manifest_.restart;
    if (const Node* policy = restart->find("policy"))
      value.policy = readChoice<RestartPolicy>(*policy, "restart.policy",
                                               {{"always", RestartPolicy::kAlways},
                                                {"on-failure", RestartPolicy::kOnFailure},
                                                {"never", RestartPolicy::kNever}},
                                               problems_)
                         .value_or(value.policy);
    if (const Node* backoff = restart->find("backoff"))
      if (const auto range = readParsed(*backoff, "restart.backoff", parseBackoff, problems_)) {
        value.backoff_first = range->first;
        value.backoff_most = range->most;
      }
    const Node* limit = restart->find("limit");
    value.unlimited = limit != nullptr && limit->text() == "none";
    if (limit != nullptr && !value.unlimited)
      if (const auto parsed = readParsed(*limit, "restart.limit", parseRestartLimit, problems_)) {
        value.limit_count = parsed->count;
        value.limit_window = parsed->window;
      }
    if (const Node* memory = restart->find("memory")) readMemoryRestart(*memory);
    restart->finish();
  }

  // SIZE or {above: SIZE, for: DURATION}. After the limits, which it must stay below.
  void readMemoryRestart(const Node& node) {
    MemoryRestart memory;
    const Node* above = &node;
    if (node.isMap()) {
      MapReader map(node, "service:restart.memory", problems_);
      above = map.require("above", "`above: 512M`");
      if (const Node* duration = map.find("for"))
        memory.duration = readDuration(*duration, "restart.memory.for", Millis(0), kDay, problems_)
                              .value_or(memory.duration);
      map.finish();
    }
    if (above == nullptr) return;
    const auto size = readSize(*above, node.isMap() ? "restart.memory.above" : "restart.memory",
                               uint64_t{1} << 20, uint64_t{1} << 44, problems_);
    if (!size) return;
    if (manifest_.limits.memory && *size >= *manifest_.limits.memory)
      problems_.add(above->where(),
                    fmt::format("restart.memory: {} is never exceeded, because limits.memory is {}",
                                humanSize(*size), humanSize(*manifest_.limits.memory)),
                    "choose a threshold below the limit");
    memory.above = *size;
    manifest_.restart.memory = memory;
  }

  void readStop() {
    auto stop = section(map_, "stop");
    if (!stop) return;
    if (const Node* signal = stop->find("signal"))
      manifest_.stop.signal =
          readParsed(*signal, "stop.signal", parseSignal, problems_).value_or(15);
    if (const Node* grace = stop->find("grace"))
      manifest_.stop.grace = readDuration(*grace, "stop.grace", Millis(0), kDay, problems_)
                                 .value_or(manifest_.stop.grace);
    if (const Node* target = stop->find("target"))
      manifest_.stop.main_only =
          readChoice<bool>(*target, "stop.target", {{"group", false}, {"main", true}}, problems_)
              .value_or(false);
    stop->finish();
  }

  // After the ports, which decide the default order.
  // Spring Cloud caches the endpoints from Consul for 35 seconds. A wait helps nobody if the only
  // instance stops first.
  void waitForConsulCaches() {
    constexpr Millis kLongerThanCaches{40'000};
    const ServiceName agent(kConsulService);
    const Node* upgrade = map_.find("upgrade");
    if ((upgrade != nullptr && upgrade->find("min_drain") != nullptr) || manifest_.ports.empty() ||
        (std::ranges::count(manifest_.depends_on, agent) == 0 &&
         std::ranges::count(manifest_.links, agent, &ServiceLink::target) == 0))
      return;
    const Place& place = manifest_.place;
    const bool is_alone =
        place.count ? *place.count == 1 : place.hosts.size() == 1 && place.per_host == 1;
    if (!is_alone || manifest_.upgrade.order == UpgradeOrder::kStartFirst)
      manifest_.upgrade.min_drain = std::max(manifest_.upgrade.min_drain, kLongerThanCaches);
  }

  void readUpgrade() {
    Upgrade& value = manifest_.upgrade;
    if (manifest_.allPortsShareable()) value.order = UpgradeOrder::kStartFirst;
    auto upgrade = section(map_, "upgrade");
    // Tags are for proxies that poll, and those open new connections until their next poll.
    const bool is_polled = map_.find("tags") != nullptr;
    if (is_polled) value.min_drain = value.drain;
    if (!upgrade) return;
    readCanary(*upgrade, value);
    if (const Node* batch = upgrade->find("batch"))
      value.batch =
          readParsed(*batch, "upgrade.batch", parseBatch, problems_).value_or(value.batch);
    if (const Node* order = upgrade->find("order")) {
      value.order = readChoice<UpgradeOrder>(*order, "upgrade.order",
                                             {{"start-first", UpgradeOrder::kStartFirst},
                                              {"stop-first", UpgradeOrder::kStopFirst}},
                                             problems_)
                        .value_or(value.order);
      if (value.order == UpgradeOrder::kStartFirst && !manifest_.allPortsShareable())
        problems_.add(
            order->where(),
            "upgrade.order: start-first, but a port is a fixed number that two cannot hold at once",
            "make the port auto or {socket: true}, or write stop-first");
    }
    if (const Node* drain = upgrade->find("drain"))
      value.drain =
          readDuration(*drain, "upgrade.drain", Millis(0), kDay, problems_).value_or(value.drain);
    if (is_polled) value.min_drain = value.drain;
    if (const Node* least = upgrade->find("min_drain"))
      value.min_drain = readDuration(*least, "upgrade.min_drain", Millis(0), kDay, problems_)
                            .value_or(value.min_drain);
    if (const Node* observe = upgrade->find("observe"))
      value.observe = readDuration(*observe, "upgrade.observe", Millis(0), kDay, problems_)
                          .value_or(value.observe);
    value.max_failures = readBudget(*upgrade, "max_failures");
    value.max_unreachable = readBudget(*upgrade, "max_unreachable");
    value.min_serving = readBudget(*upgrade, "min_serving");
    if (const Node* errors = upgrade->find("errors"))
      value.errors = readErrorLimit(*errors, problems_);
    upgrade->finish();
  }

  // 0 is none at all.
  void readCanary(MapReader& upgrade, Upgrade& value) {
    const Node* canary = upgrade.find("canary");
    if (canary == nullptr || (canary->isScalar() && canary->text() == "0")) return;
    value.canary = readParsed(*canary, "upgrade.canary", parseBatch, problems_);
  }

  int readBudget(MapReader& upgrade, const char* key) {
    const Node* node = upgrade.find(key);
    if (node == nullptr) return 0;
    return static_cast<int>(
        readInteger(*node, std::string("upgrade.") + key, 0, 10'000, problems_).value_or(0));
  }

  void readOnChange() {
    const Node* node = map_.find("on_change");
    if (node == nullptr) return;
    MapReader map(*node, "service:on_change", problems_);
    for (const Node::Member& member : node->members()) {
      const ServiceName name(member.key);
      if (dependencies_.count(name) == 0)
        problems_.add(member.where,
                      fmt::format("on_change: \"{}\" is not in depends_on", printable(member.key)),
                      "add it there, or remove it here");
      const auto action = readChoice<OnChange>(member.value, "on_change." + member.key,
                                               {{"reload", OnChange::kReload},
                                                {"restart", OnChange::kRestart},
                                                {"none", OnChange::kNone}},
                                               problems_);
      if (action) manifest_.on_change[name] = *action;
    }
  }

  void readLogs() {
    auto logs = section(map_, "logs");
    if (!logs) return;
    if (const Node* size = logs->find("max_size"))
      manifest_.logs.max_size = readSize(*size, "logs.max_size", 4096, uint64_t{1} << 40, problems_)
                                    .value_or(manifest_.logs.max_size);
    if (const Node* keep = logs->find("keep"))
      manifest_.logs.keep = static_cast<int>(
          readInteger(*keep, "logs.keep", 0, 1'000, problems_).value_or(manifest_.logs.keep));
    if (const Node* mode = logs->find("mode"))
      manifest_.logs.mode = readParsed(*mode, "logs.mode", parseLogMode, problems_);
    logs->finish();
  }

  MapReader map_;
  Problems& problems_;
  Manifest manifest_;
  std::set<ServiceName> dependencies_;
};

}  // namespace

bool isEnvironmentName(std::string_view text) {
  return !text.empty() && text.size() <= 255 && !isDigit(text[0]) &&
         std::all_of(text.begin(), text.end(),
                     [](char c) { return isUpper(c) || isLower(c) || isDigit(c) || c == '_'; });
}

bool isPathBelow(std::string_view path) {
  if (path.empty() || path.front() == '/' || path.back() == '/' || path.size() > 1024) return false;
  while (!path.empty()) {
    const std::string_view part = path.substr(0, path.find('/'));
    if (part.empty() || part == "." || part == ".." || part.size() > 255) return false;
    path.remove_prefix(std::min(part.size() + 1, path.size()));
  }
  return true;
}

std::optional<TemplateText> readTemplateText(const Node& node, std::string_view what,
                                             Problems& problems) {
  if (!node.isScalar()) {
    (void)readText(node, what, problems);  // for its message
    return std::nullopt;
  }
  return TemplateText{node.text(), node.where()};
}

std::vector<TemplateText> readCommand(const Node& node, std::string_view what, Problems& problems,
                                      std::string_view example) {
  std::vector<TemplateText> argv;
  const auto items = readList(node, what, example, problems);
  if (!items) return argv;
  for (const Node* item : *items)
    if (auto text = readTemplateText(*item, what, problems)) argv.push_back(std::move(*text));
  if (items->empty() || (!argv.empty() && argv[0].text.empty()))
    problems.add(node.where(), fmt::format("{}: names no program", what),
                 "put one first in the list");
  return argv;
}

std::optional<Manifest> readManifest(const Node& node, Problems& problems, Defaults defaults) {
  ManifestReader reader(node, problems);
  const Node* name = reader.requireService();
  reader.allowProcesses();
  std::optional<ServiceName> service;
  if (name != nullptr) service = readParsed(*name, "service", parseServiceName, problems);
  Manifest manifest = reader.read(service.value_or(ServiceName()), node, defaults);
  if (!service) return std::nullopt;
  return manifest;
}

}  // namespace cctl
