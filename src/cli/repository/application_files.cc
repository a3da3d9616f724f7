#include "cli/repository/application_files.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/json.h"
#include "base/split.h"
#include "cli/repository/procfile.h"
#include "model/compose/read_service.h"
#include "model/parse/load.h"
#include "model/parse/schema.h"

namespace cctl::cli {
namespace {

std::string shellCommandYaml(const std::string& command) {
  return fmt::format("[/bin/sh, -c, {}]", dumpJson(Json(shellLineOf(command))));
}

std::string webKeys(const std::string& port, const std::string& domain, std::string_view indent) {
  std::string text =
      fmt::format("{0}ports: {{http: {1}}}\n{0}health: {{ready: {{tcp: http}}}}\n", indent, port);
  // Servers such as gunicorn open their port before they load the application.
  text += fmt::format("{}upgrade: {{observe: 10s}}\n", indent);
  if (!domain.empty()) text += fmt::format("{}route: {{host: {}}}\n", indent, domain);
  return text;
}

Result<std::string> processKeys(Procfile processes, const ApplicationOptions& options) {
  std::string text =
      fmt::format("build: {{{}}}\nuser: auto\nworkdir: release\n",
                  options.build.empty() ? "" : "run: " + dumpJson(Json(options.build)));
  if (const auto release = processes.extract("release"))
    text += fmt::format("hooks:\n  pre_deploy: {}\n", shellCommandYaml(release.mapped()));
  if (!processes.contains("web") &&
      (processes.empty() || !options.domain.empty() || options.port != 0))
    return fail(Code::kBadInput,
                "the Procfile has no process `web`; add one, or pass --run COMMAND");
  const bool is_single = processes.size() == 1;
  const char* indent = is_single ? "" : "    ";
  const auto add = [&](const std::string& name, const std::string& command) {
    if (!is_single) text += fmt::format("  {}:\n", name);
    text += fmt::format("{}run: {}\n", indent, shellCommandYaml(command));
  };
  if (!is_single) text += "processes:\n";
  if (const auto web = processes.extract("web")) {
    add("web", web.mapped());
    text +=
        webKeys(options.port == 0 ? "auto" : std::to_string(options.port), options.domain, indent);
  }
  for (const auto& [name, command] : processes) add(name, command);
  return text;
}

Result<std::string> imageKeys(const compose::Dockerfile& dockerfile,
                              const ApplicationOptions& options, std::vector<std::string>& notes) {
  std::set<std::string> ports;
  for (const std::string& port : dockerfile.ports)
    if (!toLowerAscii(port).ends_with("/udp")) ports.insert(port.substr(0, port.find('/')));
  if (options.port != 0) ports = {std::to_string(options.port)};
  if (ports.size() != 1 || !parseInteger(*ports.begin()))
    return fail(Code::kUsage,
                "the Dockerfile does not EXPOSE exactly one port number; pass the application's "
                "with --port");
  std::string text = "image: true\nbuild: {dockerfile: Dockerfile}\n";
  if (std::ranges::all_of(splitAt(dockerfile.user, ":"),
                          [](std::string_view id) { return parseInteger(id) > 0; }))
    text += fmt::format("user: \"{}\"\n", dockerfile.user);
  else
    notes.emplace_back(
        "To deploy with a token, set `user` in the manifest to `auto` or to a numeric ID.");
  if (!dockerfile.volumes.empty())
    notes.emplace_back(
        "The Dockerfile has a VOLUME. To keep its data, add `volumes` to the manifest.");
  return text + webKeys(fmt::format("{{inside: {}}}", *ports.begin()), options.domain, "");
}

Result<std::string> programKeys(const FileSource& source, const std::string& dir,
                                const ApplicationOptions& options,
                                std::vector<std::string>& notes) {
  if (!options.run.empty()) return processKeys({{"web", options.run}}, options);
  const auto is_present = [](const Result<std::string>& text) {
    return text || text.error().code != Code::kNotFound;
  };
  if (const auto text = source.read(dir + "/Dockerfile");
      is_present(text) && options.build.empty()) {
    CCTL_CHECK(text);
    return imageKeys(compose::readDockerfile(*text), options, notes);
  }
  if (const auto text = source.read(dir + "/Procfile"); is_present(text)) {
    CCTL_TRY(Procfile processes, text.and_then(parseProcfile));
    return processKeys(std::move(processes), options);
  }
  if (!options.build.empty())
    return fail(Code::kUsage, "--build needs a Procfile, or --run COMMAND");
  return fail(Code::kUsage,
              "{}/ has neither a Dockerfile nor a Procfile; pass --run COMMAND, or convert a "
              "Compose file with 'clusterctl import'",
              dir);
}

}  // namespace

Result<ApplicationFiles> applicationFiles(const FileSource& source, const std::string& dir,
                                          const std::string& host,
                                          const ApplicationOptions& options) {
  ApplicationFiles made;
  CCTL_TRY(const std::string keys, programKeys(source, dir, options, made.notes));
  if (const auto files = source.list(dir + "/inventory");
      files && !(files->empty() && source.listFolders(dir + "/inventory").empty()))
    made.notes.emplace_back(
        "inventory/ has other files, and no release will have them. If the application needs them, "
        "move cluster.yaml and the manifest to another directory, and pass that with -i.");
  std::string cluster = oneHostCluster(options.name, host, "../.clusterctl/releases");
  if (!options.domain.empty()) {
    cluster += fmt::format("ingress:\n  hosts: [{}]\n  {}acme: {{accept_terms: true}}\n", host,
                           options.accept_terms ? "" : "# ");
    made.notes.push_back(fmt::format("In DNS, {} must lead to {}.", options.domain, host));
    if (!options.accept_terms)
      made.notes.emplace_back(
          "The site uses plain HTTP. For HTTPS, accept the terms of Let's Encrypt: uncomment "
          "`acme` in cluster.yaml, and run 'clusterctl apply'.");
  }
  made.files = {{"inventory/cluster.yaml", cluster},
                {fmt::format("inventory/services/{}.yaml", options.name),
                 fmt::format("service: {}\nplace: {{hosts: [{}]}}\n{}", options.name, host, keys)}};
  MemoryFiles trial;
  for (const InitFile& file : made.files) trial.put(file.path, file.content);
  if (const auto loaded = loadInventoryOrError(trial, "inventory"); !loaded)
    return fail(
        loaded.error().context("nothing was written, because the inventory would be invalid"));
  return made;
}

}  // namespace cctl::cli
