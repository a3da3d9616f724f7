#include "cli/repository/application_draft.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/json.h"
#include "cli/repository/secrets_file.h"
#include "model/compose/words.h"
#include "model/core/route.h"

namespace cctl::cli {
namespace {

using ManifestLines = std::vector<std::string>;

std::string yamlWord(const std::string& text) {
  const bool is_plain =
      isAlphanumericOr("_-./", text) && !compose::isOneOf(text, "- null Null NULL");
  return is_plain ? text : dumpJson(Json(text));
}

std::string yamlWords(std::vector<std::string> words) {
  for (std::string& word : words) word = yamlWord(word);
  return fmt::format("[{}]", fmt::join(words, ", "));
}

// An image may have no shell, so it gets one only for a command that needs it.
std::string commandYaml(const ApplicationDraft& draft, const std::string& command,
                        std::vector<std::string> words = {}) {
  if (draft.image && isAlphanumericOr(" _-./:,=@", command) &&
      shellLineOf(command) == fmt::format("exec {}", fmt::join(looseWordsOf(command), " ")))
    words.append_range(looseWordsOf(command));
  else
    words.insert(words.end(), {"/bin/sh", "-c", shellLineOf(command)});
  return yamlWords(words);
}

std::string buildLine(const ApplicationDraft& draft, const std::string& context) {
  ManifestLines keys;
  if (draft.image) keys.emplace_back("dockerfile: Dockerfile");
  if (!draft.build.empty()) keys.push_back("run: " + dumpJson(Json(draft.build)));
  if (context != ".") keys.push_back("context: " + yamlWord(context));
  return fmt::format("build: {{{}}}", fmt::join(keys, ", "));
}

// An ENTRYPOINT that starts the web server without any command would do so for a worker too.
bool needsToSkipEntrypoint(const ApplicationDraft& draft) {
  if (!draft.image || draft.image->entrypoint.empty()) return false;
  return !draft.image->hasWrapper() ||
         (draft.image->command.empty() && draft.processes.at("web").empty());
}

// A hook skips the ENTRYPOINT, but needs the variables that its script sets.
std::vector<std::string> wrapperOfHooks(const ApplicationDraft& draft) {
  if (!draft.image || needsToSkipEntrypoint(draft)) return {};
  for (const char* command : {"export ", "source ", "\n. "})
    if (draft.image->entrypoint_script.contains(command))
      return looseWordsOf(draft.image->entrypoint);
  return {};
}

ManifestLines webLines(const ApplicationDraft& draft) {
  const std::string& domain = draft.options.domain;
  const std::string port = draft.port == 0 ? "auto" : std::to_string(draft.port);
  const bool has_host_header = !domain.empty() && !domain.contains(':');
  const std::string check = draft.health_path.empty()
                                ? "tcp: http"
                                : fmt::format("http: \"http:{}\"{}", draft.health_path,
                                              has_host_header ? ", host: " + domain : "");
  ManifestLines lines{
      fmt::format("ports: {{http: {}}}", draft.image ? "{inside: " + port + "}" : port),
      fmt::format("health: {{ready: {{{}}}}}", check),
      // Servers such as gunicorn open their port before they load the application.
      fmt::format("upgrade: {{observe: 10s{}}}", draft.overlaps() ? ", order: start-first" : "")};
  if (!domain.empty()) lines.push_back(fmt::format("route: {{host: {}}}", yamlWord(domain)));
  return lines;
}

ManifestLines storageLines(const ApplicationDraft& draft) {
  if (draft.kept_dirs.empty()) return {};
  if (!draft.image) return {"stateful: true", "shared: " + yamlWords(draft.kept_dirs)};
  std::set<std::string> names;
  ManifestLines volumes;
  for (const std::string& dir : draft.kept_dirs) {
    const std::string name = compose::unusedName(compose::plainName(compose::baseName(dir)), names);
    names.insert(name);
    volumes.push_back(fmt::format("{}: {}", name, yamlWord(dir)));
  }
  return {"stateful: true", fmt::format("volumes: {{{}}}", fmt::join(volumes, ", "))};
}

ManifestLines processLines(const ApplicationDraft& draft, const std::string& name) {
  ManifestLines lines;
  if (const std::string& command = draft.processes.at(name); !command.empty()) {
    if (needsToSkipEntrypoint(draft)) lines.emplace_back("entrypoint: []");
    lines.push_back("run: " + commandYaml(draft, command));
  }
  if (name == "web")
    lines.append_range(webLines(draft));
  else
    lines.emplace_back("upgrade: {observe: 10s}");
  if (name != "web" && draft.image && draft.image->has_health_check)
    lines.emplace_back(
        R"(health: {ready: {exec: ["true"]}}   # HEALTHCHECK is for the web server)");
  if (draft.processes.size() == 1) lines.append_range(storageLines(draft));
  return lines;
}

// `web` comes first, because hooks and `run` use the first process.
ManifestLines allProcessLines(const ApplicationDraft& draft) {
  if (draft.processes.size() == 1) return processLines(draft, draft.processes.begin()->first);
  ManifestLines lines = storageLines(draft);
  if (!lines.empty()) lines.push_back(draft.sharingLine());
  lines.emplace_back("processes:");
  for (const bool is_web : {true, false})
    for (const auto& [name, command] : draft.processes)
      if (is_web == (name == "web"))
        lines.push_back(
            fmt::format("  {}:\n    {}", name, fmt::join(processLines(draft, name), "\n    ")));
  return lines;
}

}  // namespace

std::string ApplicationDraft::sharingLine() const {
  if (processes.size() < 2) return "";
  return "data_of: " + (processes.contains("web") ? "web" : processes.begin()->first);
}

// `env` comes last, so that the user can append to it.
std::vector<std::string> settingLinesOf(const ApplicationDraft& draft) {
  ManifestLines lines;
  ManifestLines links;
  for (const BackingService& one : draft.backing)
    links.push_back(fmt::format("{}: {}", one.link, one.nameFor(draft.options.name)));
  if (!links.empty()) lines.push_back(fmt::format("connect: {{{}}}", fmt::join(links, ", ")));
  if (!draft.secrets.empty()) lines.push_back(secretsFromLine(draft.options.name));
  if (!draft.env.empty()) lines.emplace_back("env:");
  for (const auto& [name, value] : draft.env)
    lines.push_back(fmt::format("  {}: {}", name, yamlWord(value)));
  return lines;
}

std::string addedWorkerText(const ApplicationDraft& draft, const std::string& name) {
  ManifestLines lines = processLines(draft, name);
  for (const std::string key : {"health:", "ports:", "route:"})
    if (std::ranges::none_of(lines, [&](const std::string& one) { return one.starts_with(key); }))
      lines.push_back(key + " null");
  return fmt::format("  {}:\n    {}", name, fmt::join(lines, "\n    "));
}

std::string manifestOfDraft(const ApplicationDraft& draft, const std::string& host,
                            const std::string& context) {
  ManifestLines lines{"service: " + draft.options.name, fmt::format("place: {{hosts: [{}]}}", host),
                      draft.image ? "image: true" : "workdir: release", buildLine(draft, context)};
  if (draft.image) lines.emplace_back("init: auto");
  if (draft.image && draft.has_auto_user) lines.emplace_back("user: auto");
  if (!draft.memory_dirs.empty()) lines.push_back("tmpfs: " + yamlWords(draft.memory_dirs));
  if (!draft.migration.empty())
    lines.push_back("hooks:\n  pre_deploy: " +
                    commandYaml(draft, draft.migration, wrapperOfHooks(draft)));
  lines.append_range(allProcessLines(draft));
  lines.append_range(settingLinesOf(draft));
  return fmt::format("{}\n", fmt::join(lines, "\n"));
}

}  // namespace cctl::cli
