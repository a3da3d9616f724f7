#include "model/parse/read_container.h"

#include <algorithm>
#include <set>

#include "model/core/utf8.h"
#include "model/parse/reader.h"

namespace cctl {
namespace {

// An entry point may first have to fill a new volume, and does not repeat that if it is cut short.
constexpr std::chrono::minutes kImageStartTimeout{5};

Result<std::string> parseImageRepository(std::string_view text) {
  if (text == "true" || text == "True" || text == "TRUE") return std::string();
  const std::string_view name = text.substr(text.rfind('/') + 1);
  if (name.find_first_of(":@") != std::string_view::npos)
    return fail(Code::kBadInput,
                "\"{}\" has a tag or a digest; remove it, because the tag is the version that you "
                "deploy",
                printable(text));
  if (name.empty() || text == "false" || text.find_first_of("/.-") == 0 || text.contains("//") ||
      text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-/:") != std::string_view::npos)
    return fail(Code::kBadInput,
                "\"{}\" is neither true nor a repository such as registry.example.com/acme/web",
                printable(text));
  return std::string(text);
}

Result<std::string> parseMountPath(std::string_view text) {
  if (text.starts_with('/') && isPathBelow(text.substr(1)) && !text.contains("{{"))
    return std::string(text);
  return fail(Code::kBadInput,
              "\"{}\" is not an absolute path below /, without \"..\", a trailing '/' or template "
              "tags",
              printable(text));
}

Result<std::string> parseContainerName(std::string_view text) {
  return parseHostName(text).transform([](const HostName& name) { return name.str(); });
}

class ContainerReader {
 public:
  ContainerReader(MapReader& map, Manifest& manifest)
      : map_(map), manifest_(manifest), problems_(map.problems()), image_(map.find("image")) {}

  void read() {
    if (const Node* node = find("network")) readNetwork(*node);
    if (const Node* node = find("init")) readInit(*node);
    if (const Node* node = find("read_only"))
      settings_.read_only = readTruth(*node, "read_only", problems_).value_or(false);
    if (const Node* node = map_.find("setuid"))
      settings_.setuid = readTruth(*node, "setuid", problems_).value_or(false);
    if (const Node* node = find("hostname"))
      settings_.hostname =
          readParsed(*node, "hostname", parseContainerName, problems_).value_or("");
    if (const Node* node = find("shm_size"))
      settings_.tmpfs[*mount_points_.insert("/dev/shm").first] = readTmpfsSize(*node, "shm_size");
    if (const Node* node = find("tmpfs"))
      if (readList(*node, "tmpfs", "[/tmp, {inside: /run, size: 16M}]", problems_))
        for (const Node& item : node->items()) readTmpfs(item);
    if (const Node* node = find("entrypoint")) readEntrypoint(*node);
    if (const Node* node = find("volumes")) readVolumes(*node);
    if (const Node* node = map_.find("mounts"))
      if (readList(*node, "mounts", "[{host: /srv/media, inside: /media}]", problems_))
        for (const Node& item : node->items()) readMount(item);
    if (const Node* config = manifest_.source.find("config"))
      for (const Node& item : config->items()) readConfigMount(item);
    for (const Port& port : manifest_.ports) readPort(port, *at({"ports", port.name}));
    readAliases();
    if (const Node* node = find("assets")) readAssets(*node);
    const Node* sandbox = map_.find("sandbox");
    if (image_ == nullptr) return readSandbox(sandbox);

    refuseHostKeys();
    settings_.has_stop_signal = at({"stop", "signal"}) != nullptr;
    settings_.default_start_timeout = at({"health", "start_timeout"}) == nullptr;
    if (settings_.default_start_timeout) manifest_.health.start_timeout = kImageStartTimeout;
    settings_.discards_data = at({"stateful"}) != nullptr && !manifest_.stateful;
    manifest_.repository =
        readParsed(*image_, "image", parseImageRepository, problems_).value_or("");
    manifest_.container = std::move(settings_);
  }

 private:
  const Node* at(std::initializer_list<std::string_view> keys) const {
    const Node* node = &manifest_.source;
    for (const std::string_view key : keys) node = node != nullptr ? node->find(key) : nullptr;
    return node;
  }

  const Node* onlyWithImage(const Node* node, std::string_view what) {
    if (node == nullptr || image_ != nullptr) return node;
    problems_.add(node->where(), fmt::format("{} applies only to a service with `image`", what),
                  "remove it, or add `image`");
    return nullptr;
  }

  const Node* find(std::string_view key) { return onlyWithImage(map_.find(key), key); }

  // Call it after `mounts` and `setuid` are read. `node` may be null.
  void readSandbox(const Node* node) {
    manifest_.openings = {std::move(settings_.mounts), settings_.setuid};
    if (node == nullptr) return;
    manifest_.sandbox = readChoice<Sandbox>(
        *node, "sandbox",
        {{"basic", Sandbox::kBasic}, {"strict", Sandbox::kStrict}, {"off", Sandbox::kOff}},
        problems_);
    if (manifest_.sandbox == Sandbox::kOff && !manifest_.openings.mounts.empty())
      problems_.add(at({"mounts"})->where(), "mounts cannot be combined with `sandbox: off`",
                    "remove it: the program sees all paths of the host");
    if (manifest_.sandbox == Sandbox::kStrict && manifest_.user == "root")
      problems_.add(node->where(), "sandbox: root could leave a strict sandbox",
                    "remove `user`, and add `capabilities` for what needs root");
  }

  void readInit(const Node& node) {
    settings_.auto_init = node.text() == "auto";
    if (!settings_.auto_init)
      settings_.init = readTruth(node, "init, unless it is auto", problems_).value_or(false);
  }

  // Call it once all mount points are known.
  void readAssets(const Node& node) {
    settings_.assets = readParsed(node, "assets", parseMountPath, problems_).value_or("");
    for (const std::string& point : mount_points_)
      if ((settings_.assets + "/").starts_with(point + "/"))
        problems_.add(node.where(),
                      fmt::format("assets: the mount at {} hides them", printable(point)),
                      "name a directory of the image");
  }

  std::string readMountPoint(const Node& node, const std::string& what) {
    const auto path = readParsed(node, what, parseMountPath, problems_);
    if (path && !mount_points_.insert(*path).second)
      problems_.add(node.where(), fmt::format("{}: {} is mounted twice", what, printable(*path)),
                    "remove one");
    return path.value_or("");
  }

  void readNetwork(const Node& node) {
    settings_.outbound = readChoice<Outbound>(node, "network",
                                              {{"private", Outbound::kDefault},
                                               {"nat", Outbound::kNat},
                                               {"pasta", Outbound::kPasta},
                                               {"host", Outbound::kDefault}},
                                              problems_)
                             .value_or(Outbound::kDefault);
    settings_.host_network = node.text() == "host";
  }

  void readEntrypoint(const Node& node) {
    if (!readList(node, "entrypoint", "[/bin/sh, -c]", problems_)) return;
    std::vector<std::string>& words = settings_.entrypoint.emplace();
    for (const Node& item : node.items()) {
      words.push_back(readText(item, "entrypoint", problems_).value_or(""));
      if (words.back().contains("{{"))
        problems_.add(item.where(), "entrypoint is not a template", "move this argument to `run`");
    }
  }

  void readVolumes(const Node& node) {
    if (!MapReader(node, "service:volumes", problems_).ok()) return;
    for (const Node::Member& member : node.members()) {
      if (!isPartName(member.key) || member.key.size() > 64)
        problems_.add(member.where,
                      fmt::format("volumes: \"{}\" is not a volume's name", printable(member.key)),
                      "use letters, digits, '_' and '-', at most 64");
      else
        settings_.volumes[member.key] = readMountPoint(member.value, "volumes." + member.key);
    }
    if (!settings_.volumes.empty() && at({"stateful"}) == nullptr && !manifest_.isGuest())
      problems_.add(node.where(), "volumes needs `stateful` to be set",
                    "add `stateful: true`, or `stateful: false` if a move may lose the data");
  }

  uint64_t readTmpfsSize(const Node& node, const char* what) {
    return readSize(node, what, 4096, uint64_t{1} << 44, problems_).value_or(0);
  }

  void readTmpfs(const Node& node) {
    const Node* inside = &node;
    uint64_t bytes = 0;
    if (node.isMap()) {
      MapReader map(node, "service:tmpfs", problems_);
      inside = map.require("inside", "`inside: /tmp`");
      if (const Node* size = map.find("size")) bytes = readTmpfsSize(*size, "tmpfs.size");
      map.finish();
    }
    if (inside != nullptr) settings_.tmpfs[readMountPoint(*inside, "tmpfs")] = bytes;
  }

  std::vector<std::string> readNames(const Node* node, const std::string& what) {
    std::vector<std::string> names;
    if (node == nullptr || !readList(*node, what, "[db.internal]", problems_)) return names;
    if (settings_.host_network)
      problems_.add(node->where(), what + " does not apply to `network: host`", "remove it");
    for (const Node& item : node->items())
      if (auto name = readParsed(item, what, parseContainerName, problems_))
        names.push_back(std::move(*name));
    return names;
  }

  void readAliases() {
    std::map<std::string, const ServiceLink*> named;
    const auto report = [&](const Node& node, const std::string& what, const std::string& alias) {
      problems_.add(std::ranges::find(node.items(), alias, &Node::text)->where(),
                    fmt::format("{}: {} is also a name of the link {}, which leads elsewhere", what,
                                alias, named.at(alias)->name),
                    "remove one");
    };
    for (const ServiceLink& link : manifest_.links) named[link.name] = &link;
    for (const ServiceLink& link : manifest_.links) {
      const std::string what = fmt::format("connect.{}.aliases", link.name);
      const Node* node = onlyWithImage(at({"connect", link.name, "aliases"}), what);
      for (const std::string& alias : readNames(node, what)) {
        const ServiceLink& first = *named.emplace(alias, &link).first->second;
        if (first.target != link.target || first.instance != link.instance)
          report(*node, what, alias);
        settings_.link_aliases[link.name].push_back(alias);
      }
    }
    const Node* own = find("aliases");
    settings_.aliases = readNames(own, "aliases");
    for (const std::string& alias : settings_.aliases)
      if (named.contains(alias)) report(*own, "aliases", alias);
  }

  void readMount(const Node& node) {
    MapReader map(node, "service:mounts", problems_);
    HostMount& mount = settings_.mounts.emplace_back();
    const Node* host = map.require("host", "`host: /srv/media`");
    if (host != nullptr)
      mount.host = readParsed(*host, "mounts.host", parseMountPath, problems_).value_or("");
    if (const Node* inside =
            image_ != nullptr ? map.require("inside", "`inside: /media`") : map.find("inside"))
      mount.inside = readMountPoint(*inside, "mounts.inside");
    else if (image_ == nullptr && !mount.host.empty())
      mount.inside = readMountPoint(*host, "mounts.host");
    if (const Node* flag = map.find("read_only"))
      mount.read_only = readTruth(*flag, "mounts.read_only", problems_).value_or(false);
    if (const Node* flag = onlyWithImage(map.find("create"), "mounts.create"))
      mount.create = readTruth(*flag, "mounts.create", problems_).value_or(false);
    map.finish();
    if (mount.create && manifest_.place.hosts.size() != 1)
      problems_.add(
          node.where(), "mounts.create: each host would get a directory of its own",
          "name one host in `place.hosts`, or provide shared storage and remove `create`");
    if (image_ != nullptr &&
        ((mount.host + "/").starts_with("/dev/") || mount.host.ends_with("/docker.sock")))
      problems_.add(node.where(), "mounts: a container gets no devices and no Docker socket",
                    "run this program on the host, without `image`");
  }

  void readConfigMount(const Node& item) {
    const Node* path = item.find("path");
    if (const Node* mount = onlyWithImage(item.find("mount"), "config.mount");
        mount != nullptr && path != nullptr)
      settings_.config_mounts[path->text()] = readMountPoint(*mount, "config.mount");
  }

  void readPort(const Port& port, const Node& node) {
    const std::string what = "ports." + port.name;
    const Node* inside = onlyWithImage(node.find("inside"), what + ".inside");
    if (const Node* flag = onlyWithImage(node.find("optional"), what + ".optional"))
      if (readTruth(*flag, what + ".optional", problems_) == true)
        settings_.optional_ports.push_back(port.name);
    const Node* all = onlyWithImage(node.find("all_addresses"), what + ".all_addresses");
    const bool is_on_all =
        all != nullptr && readTruth(*all, what + ".all_addresses", problems_) == true;
    const auto refuse = [&](const char* problem, const char* hint) {
      problems_.add(node.where(), what + ": " + problem, hint);
    };
    if (image_ == nullptr) return;
    if (port.socket) return refuse("a container cannot be passed a socket", "remove `socket`");
    if (settings_.host_network) {
      if (inside != nullptr)
        refuse("`inside` does not apply to `network: host`", "use `port` instead");
      if (is_on_all)
        refuse("`all_addresses` does not apply to `network: host`",
               "remove it: the program chooses its addresses");
      return;
    }
    if (inside == nullptr && !port.fixed)
      return refuse("the port on which the image listens is missing", "write like {inside: 80}");
    settings_.inside_ports[port.name] = static_cast<int>(
        inside != nullptr ? readInteger(*inside, what + ".inside", 1, 65535, problems_).value_or(0)
                          : *port.fixed);
    if (port.local) settings_.local_ports.push_back(port.name);
    if (is_on_all) settings_.all_address_ports.push_back(port.name);
    if (is_on_all && port.local)
      refuse("`local` cannot be combined with `all_addresses`", "remove one of them");
  }

  void refuseHostKeys() {
    const auto refuse = [&](std::initializer_list<std::string_view> keys, const char* hint) {
      if (const Node* node = at(keys))
        problems_.add(node->where(),
                      fmt::format("{} cannot be combined with `image`", fmt::join(keys, ".")),
                      hint);
    };
    if (!manifest_.has_release) refuse({"release"}, "remove it: the image is the release");
    refuse({"shared"}, "use `volumes`");
    refuse({"sandbox"}, "remove it: the container is its sandbox");
    refuse({"stop", "target"}, "remove it: only the container's main process gets the signal");
    for (const char* probe : {"ready", "live"})
      refuse({"health", probe, "notify"}, "use a tcp, http or exec probe");
  }

  MapReader& map_;
  Manifest& manifest_;
  Problems& problems_;
  const Node* image_;
  ContainerSettings settings_;
  std::set<std::string> mount_points_;
};

}  // namespace

void readContainer(MapReader& map, Manifest& manifest) { ContainerReader(map, manifest).read(); }

}  // namespace cctl
