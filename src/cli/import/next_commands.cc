#include "cli/import/next_commands.h"

#include "model/compose/passwords.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

using compose::DataSource;
using compose::Words;
using ssh::shellJoin;
using ssh::shellQuote;

// A password is taken from the environment, and not printed.
std::string buildCommand(const std::string& image, const compose::ImageBuild& build) {
  std::string text = "docker build -t " + shellQuote(image);
  for (const std::string& option : build.options) text.append(" ").append(shellQuote(option));
  for (const auto& [name, value] : build.arguments) {
    const bool is_secret =
        compose::isPassword(name, value) || !compose::findPasswords(value).empty();
    text +=
        fmt::format(" --build-arg {}={}", shellQuote(name),
                    is_secret ? fmt::format("\"${{{}:?}}\"", shellQuote(name)) : shellQuote(value));
  }
  return fmt::format("{} {}", text, shellQuote(build.context));
}

class CommandWriter {
 public:
  explicit CommandWriter(const ImportReport& report)
      : report_(report),
        result_(report.conversion),
        program_(report.inventory == "inventory"
                     ? "clusterctl"
                     : "clusterctl -i " + shellQuote(report.inventory)) {}

  // Whatever is slow or likely to fail comes before the stop.
  Words write() {
    addImages();
    if (result_.data.may_change) addStops();
    for (const auto& [path, source] : result_.data.to_host)
      commands_.push_back(ifFound(source, copyToHost(source, path)));
    for (const auto& [service, sources] : result_.data.to_volumes)
      for (const auto& [volume, source] : sources)
        commands_.push_back(ifFound(source, copyToVolume(source, service, volume)));
    for (const Words& round : result_.rounds) commands_.push_back(applyCommand(round));
    return std::move(commands_);
  }

 private:
  // A second build or fetch may give other content, which the stored version would refuse.
  void addImages() {
    std::set<std::string> built;
    for (const auto& [name, service] : result_.services) {
      if (report_.stored.contains(name) || (service.release.is_tag && !result_.data.may_change))
        continue;
      const std::string release =
          fmt::format("{} {}", service.cluster_name, service.release.version);
      if (service.build && built.insert(service.image).second)
        commands_.push_back(buildCommand(service.image, *service.build));
      // Without a tag, `docker save` writes every image of the repository.
      const char* tag =
          compose::containsAny(compose::baseName(service.image), ":") ? "" : ":latest";
      const std::string image = shellQuote(service.image + tag);
      commands_.push_back(fmt::format(
          "{{ {0} release show {1} >/dev/null 2>&1 || {2}{0} release add {1} --image {3}; }}",
          program_, release, service.build ? fmt::format("docker save {} | ", image) : "",
          service.build ? "-" : image));
    }
  }

  std::string containerFilter(const std::string& service) const {
    const std::string project = "-f label=com.docker.compose.project=" + report_.project;
    return service.empty() ? project
                           : fmt::format("{} -f {}", project,
                                         shellQuote("label=com.docker.compose.service=" + service));
  }

  // A refused service keeps running. Docker lists the newest first, and so a client before its
  // server.
  void addStops() {
    const auto stop = [&](const std::string& service) {
      commands_.push_back(
          fmt::format(R"(found=$(docker ps -q {}) && echo "$found" | xargs -rn1 docker stop)",
                      containerFilter(service)));
    };
    commands_.push_back(fmt::format("{} bootstrap {}", program_, report_.host.name));
    if (!result_.data.to_host.empty()) commands_.push_back(onHost("sudo true"));
    if (result_.refused.empty()) return stop("");
    for (const auto& [name, service] : result_.services) stop(name);
  }

  // A project that has never run has no volumes. Docker that cannot be asked is a failure.
  std::string ifFound(const DataSource& source, const std::string& command) const {
    if (source.kind == DataSource::Kind::kPath) return command;
    const std::string search =
        source.kind == DataSource::Kind::kVolume
            ? "docker volume ls -qf " + shellQuote(fmt::format("name=^{}$", source.name))
            : fmt::format("docker ps -aq {} -f label=com.docker.compose.oneoff=False",
                          containerFilter(source.service));
    return fmt::format(R"(found=$({}) && if [ -z "$found" ]; then echo {}; else {}; fi)", search,
                       shellQuote(fmt::format(
                           "warning: Docker has no volume {}, so it starts empty", source.name)),
                       command);
  }

  // Writes an archive of a directory's contents. `docker cp` needs no program in the image, and the
  // container never starts.
  std::string pack(const DataSource& source) const {
    if (source.kind == DataSource::Kind::kPath)
      return shellJoin({"sudo", "tar", "-c", "--numeric-owner", "-C", source.name, "."});
    if (source.kind == DataSource::Kind::kAnonymousVolume)
      return fmt::format(R"(docker cp "$found":{} -)", shellQuote(source.name + "/."));
    const bool may_be_in_use =
        !result_.refused.empty() || !source.name.starts_with(report_.project + "_");
    return fmt::format(
        R"({}c=$(docker create -v "$found":/from:ro {} none) && docker cp "$c":/from/. - && docker rm -v "$c" >/dev/null)",
        may_be_in_use
            ? R"(! docker ps -f volume="$found" --format 'stop {{.Names}}, which uses the volume' | grep . >&2 && )"
            : "",
        shellQuote(result_.services.at(source.service).image));
  }

  // tar ends its archive properly after it has missed a file. `data import` refuses one that text
  // follows.
  std::string copyToVolume(const DataSource& source, const std::string& service,
                           const std::string& volume) const {
    return fmt::format("{{ {} || echo incomplete; }} | {} data import {}/0 --volume {} --if-new",
                       pack(source), program_, service, volume);
  }

  // The copy gets its name only when it is complete.
  std::string copyToHost(const DataSource& source, const std::string& path) const {
    const bool is_path = source.kind == DataSource::Kind::kPath;  // and so may be a file
    const std::string name = compose::baseName(source.name);
    const std::string part = path + ".incomplete";
    const std::string archive = is_path ? shellJoin({"sudo", "tar", "-c", "--numeric-owner", "-C",
                                                     compose::parentPath(source.name), "./" + name})
                                        : pack(source);
    const std::string unpack = fmt::format(
        "sudo rm -rf {1} && sudo mkdir -p -m 700 {0} {1} && sudo tar -x --numeric-owner -C {1}",
        shellQuote(compose::parentPath(path)), shellQuote(part));
    const std::string rename =
        fmt::format("sudo sync -f {} && sudo mv -T {} {}{}", shellQuote(part),
                    shellQuote(is_path ? compose::joinPath(part, name) : part), shellQuote(path),
                    is_path ? " && sudo rmdir " + shellQuote(part) : "");
    return fmt::format("if {}; then echo {}; else (set -o pipefail; {{ {}; }} | {}) && {}; fi",
                       onHost("sudo test -e " + shellQuote(path)),
                       shellQuote(fmt::format("warning: {} is skipped, because it exists", path)),
                       archive, onHost(unpack), onHost(rename));
  }

  std::string onHost(const std::string& command) const {
    const Host& host = report_.host;
    Words words{"ssh"};
    for (const auto& [option, value] : {std::pair("-F", host.ssh.config_file),
                                        {"-i", host.ssh.identity_file},
                                        {"-J", host.ssh.proxy_jump}})
      if (value) words.insert(words.end(), {option, *value});
    if (host.ssh.known_hosts) words.push_back("-oUserKnownHostsFile=" + *host.ssh.known_hosts);
    if (host.ssh.port) words.insert(words.end(), {"-p", std::to_string(*host.ssh.port)});
    words.push_back(host.ssh.user ? fmt::format("{}@{}", *host.ssh.user, host.address)
                                  : host.address);
    words.push_back(command);
    return shellJoin(words);
  }

  std::string applyCommand(const Words& round) const {
    std::string command = program_ + " apply";
    for (const std::string& name : round) {
      const compose::Service& service = result_.services.at(name);
      command += fmt::format(" --set {}={}", service.cluster_name, service.release.version);
    }
    return command;
  }

  const ImportReport& report_;
  const compose::Conversion& result_;
  const std::string program_;
  Words commands_;
};

}  // namespace

Words nextCommands(const ImportReport& report) { return CommandWriter(report).write(); }

std::string describeSource(const DataSource& source) {
  if (source.kind == DataSource::Kind::kPath) return source.name;
  if (source.kind == DataSource::Kind::kVolume) return "Docker's volume " + source.name;
  return fmt::format("Docker's volume at {} of {}", source.name, source.service);
}

}  // namespace cctl::cli
