#include "model/compose/read_mounts.h"

#include "base/split.h"

namespace cctl::compose {
namespace {

void addMount(const std::string& target, Mount mount, const Reading& r) {
  if (!target.starts_with('/'))
    r.problems.add(mount.where, fmt::format("\"{}\" is not an absolute path in the container",
                                            printable(target)));
  r.service.mounts[joinPath("/", target)] = std::move(mount);
}

void bindTo(const std::string& source, const Node& item, Mount& mount, const Reading& r) {
  const std::string& here = r.machine.working_dir;
  mount.source = joinPath(here, r.document.pathOf(item, source));
  const bool is_local = !source.starts_with('/') ||
                        isAtOrBelow(mount.source, joinPath(here, r.document.main.directory));
  if (const std::string target = is_local ? r.machine.survey(mount.source).link_target : "";
      !target.empty())
    mount.source = target;
  mount.kind = is_local ? Mount::Kind::kLocalPath : Mount::Kind::kHostPath;
  if (isOneOf(baseName(mount.source), "docker.sock podman.sock containerd.sock") ||
      isOneOf(mount.source, "/run /var/run"))
    r.refuse(mount.where, "volumes: it mounts the Docker socket, and the hosts run no Docker");
  else if (isAtOrBelow(mount.source, "/dev") || mount.source == "/")
    r.refuse(mount.where, fmt::format("volumes: a container cannot mount the host's {}",
                                      printable(mount.source)));
}

void useVolume(const std::string& name, Mount& mount, const Reading& r) {
  Keys volume(r.definitionOf("volumes", name, mount.where), "volumes." + name, r);
  const Node& external = volume.get("external");
  mount.source = external.isMap() ? memberOf(external, "name").text() : volume.text("name");
  if (mount.source.empty())
    mount.source = volume.flag("external") ? name : fmt::format("{}_{}", r.project.name, name);
  const char* const why = "there are no volume drivers; mount it on the host, and give its path";
  if (volume.text("driver") != "local") volume.refuse("driver", why);
  const Node& options = volume.get("driver_opts");
  if (const Node* device = options.find("device");
      device != nullptr && containsAny(memberOf(options, "o").text(), "bind"))
    bindTo(device->text(), *device, mount, r);
  else
    volume.refuse("driver_opts", why);
}

// "ro,z" or "size=16m,mode=1777".
void readMountOptions(std::string_view options, Mount& mount, const Reading& r) {
  const bool is_tmpfs = mount.kind == Mount::Kind::kTmpfs;
  for (const std::string_view option : splitAt(options, ",")) {
    if (option == "ro" && !is_tmpfs)
      mount.read_only = true;
    else if (option.starts_with("size=") && parseByteCount(option.substr(5)))
      mount.size = *parseByteCount(option.substr(5));
    else if (!option.empty() && !isOneOf(option, "rw exec nosuid nodev mode=1777"))
      r.project.ignored.add(mount.where, fmt::format("the option {} of {}", printable(option),
                                                     is_tmpfs ? "tmpfs" : "volumes"));
  }
}

void readShortVolume(const Node& item, const Reading& r) {
  const std::vector<std::string_view> parts = splitAt(item.text(), ":");
  Mount mount{.where = item.where()};
  const std::string source(parts[0]);
  if (parts.size() > 3 || source.empty())
    return r.problems.add(
        item.where(),
        fmt::format("volumes: \"{}\" is not SOURCE:TARGET[:OPTIONS]", printable(item.text())));
  if (parts.size() == 1) return addMount(source, mount, r);
  if (source.find_first_of("./~") == 0)
    bindTo(source, item, mount, r);
  else
    useVolume(source, mount, r);
  if (parts.size() == 3) readMountOptions(parts[2], mount, r);
  addMount(std::string(parts[1]), mount, r);
}

void readLongVolume(const Node& item, const Reading& r) {
  Keys keys(item, "volumes", r);
  Mount mount{.read_only = keys.flag("read_only"), .where = item.where()};
  const std::string type = keys.text("type");
  const std::string source = keys.text("source");
  if (type.empty() || (type == "bind" && source.empty())) {
    r.problems.add(item.where(), "volumes: `type` or `source` is missing");
  } else if (type == "bind") {
    bindTo(source, item, mount, r);
  } else if (type == "tmpfs") {
    mount.kind = Mount::Kind::kTmpfs;
    mount.size = keys.map("tmpfs").parsed("size", parseByteCount).value_or(0);
  } else if (type != "volume") {
    keys.refuse("type", "only bind, volume and tmpfs are available");
  } else if (!source.empty()) {
    useVolume(source, mount, r);
  }
  keys.map("volume").refuse("subpath", "a volume is mounted whole; use a directory of the host");
  addMount(keys.text("target"), mount, r);
  keys.allowOnly("bind tmpfs image consistency");
}

std::string contentOf(Keys& definition, const Reading& r) {
  definition.refuse("external driver template_driver",
                    "only Docker has its content; give a `file`");
  Result<std::string> content = definition.text("content");
  const Node& file = definition.get("file");
  const Node& variable = definition.get("environment");
  const Location& where = file.isNull() ? variable.where() : file.where();
  if (r.project.budget.isSpent()) return "";
  if (!file.isNull()) content = r.machine.files.read(r.document.pathOf(file, file.text()));
  if (!variable.isNull()) {
    content = fail(Code::kBadInput, "{} is not set", variable.text());
    if (const auto value = r.document.scopeOf(variable).marked(variable.text()))
      content = withOrigin(variable.text(), *value);
  }
  if (!content) r.problems.add(where, printable(content.error().message));
  if (content && findBadByte(file.isNull() ? plainText(*content) : *content))
    r.refuse(where, "a config or a secret must be UTF-8 text", "mount it with `volumes`");
  if (content) r.spend(content->size(), r.service.where);
  return content.value_or("");
}

void readGrantedFile(const Node& item, Mount::Kind kind, const Reading& r) {
  const bool is_secret = kind == Mount::Kind::kSecret;
  const char* section = is_secret ? "secrets" : "configs";
  const Node grant = item.isScalar() ? mapNode(item.where(), {{"source", item.text()}}) : item;
  Keys keys(grant, section, r);
  const std::string name = keys.text("source");
  const std::string target = keys.text("target");
  Keys definition(r.definitionOf(section, name, item.where()), fmt::format("{}.{}", section, name),
                  r);
  addMount(joinPath(is_secret ? "/run/secrets" : "/", target.empty() ? name : target),
           {.kind = kind,
            .source = contentOf(definition, r),
            .read_only = true,
            .where = item.where(),
            .is_executable = containsAny(memberOf(grant, "mode").text(), "5 7")},
           r);
}

}  // namespace

void readMounts(Keys& keys, const Reading& reading) {
  for (const Node& item : keys.list("volumes"))
    (item.isScalar() ? readShortVolume : readLongVolume)(item, reading);
  for (const Node& item : keys.list("tmpfs")) {
    const std::vector<std::string_view> parts = splitAt(item.text(), ":");
    Mount mount{.kind = Mount::Kind::kTmpfs, .where = item.where()};
    if (parts.size() > 1) readMountOptions(parts[1], mount, reading);
    addMount(std::string(parts[0]), mount, reading);
  }
  for (const Node& item : keys.list("configs"))
    readGrantedFile(item, Mount::Kind::kConfig, reading);
  for (const Node& item : keys.list("secrets"))
    readGrantedFile(item, Mount::Kind::kSecret, reading);
  keys.refuse("volumes_from", "name the volumes in `volumes` instead");
}

}  // namespace cctl::compose
