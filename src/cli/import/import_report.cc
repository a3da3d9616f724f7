#include "cli/import/import_report.h"

#include <nlohmann/json.hpp>

#include "cli/format/file_problems.h"
#include "cli/terminal/escape.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

using compose::Words;
using ssh::shellJoin;
using ssh::shellQuote;

// A password is taken from the environment, and not printed.
std::string buildCommand(const std::string& image, const compose::ImageBuild& build) {
  std::string text = "docker build -t " + shellQuote(image);
  for (const std::string& option : build.options) text.append(" ").append(shellQuote(option));
  for (const auto& [name, value] : build.arguments) {
    const bool is_secret =
        compose::isPassword(name, value) || compose::Secrets({}, {}).appearIn(value);
    text +=
        fmt::format(" --build-arg {}={}", shellQuote(name),
                    is_secret ? fmt::format("\"${{{}:?}}\"", shellQuote(name)) : shellQuote(value));
  }
  return fmt::format("{} {}", text, shellQuote(build.context));
}

std::string escapedForTar(const std::string& text, std::string_view special) {
  std::string escaped;
  for (const char c : text)
    escaped.append(special.find(c) != std::string_view::npos ? 1 : 0, '\\') += c;
  return escaped;
}

// Writes an archive that has each source under its new name. A container's files have other owners.
std::string packCommand(const std::map<std::string, std::string>& sources) {
  Words words{"sudo", "tar", "-cP", "--numeric-owner"};
  for (const auto& [name, source] : sources)
    words.insert(words.end(),
                 {"--transform",
                  fmt::format(R"(s,^{}\(/\|$\),{}\1,S)", escapedForTar(source, "\\,.*[^$"),
                              escapedForTar(name, "\\,&")),
                  source});
  return shellJoin(words);
}

std::string copyCommand(const std::string& source, const std::string& path, const Host& host) {
  Words words{"ssh"};
  if (host.ssh.port) words.insert(words.end(), {"-p", std::to_string(*host.ssh.port)});
  words.push_back(host.ssh.user ? fmt::format("{}@{}", *host.ssh.user, host.address)
                                : host.address);
  words.push_back(fmt::format("sudo mkdir -p -m 700 {0} && sudo tar -x --numeric-owner -C {0}",
                              shellQuote(compose::parentPath(path))));
  return fmt::format("{} | {}", packCommand({{compose::baseName(path), source}}), shellJoin(words));
}

Words nextCommands(const ImportReport& report) {
  const compose::Conversion& result = report.conversion;
  const std::string program = report.inventory == "inventory"
                                  ? "clusterctl"
                                  : "clusterctl -i " + shellQuote(report.inventory);
  Words commands;
  std::set<std::string> built;
  for (const auto& [name, service] : result.services) {
    if (service.release.is_tag || report.stored.contains(name)) continue;
    const std::string add = fmt::format("{} release add {} {} --image", program,
                                        compose::plainName(name), service.release.version);
    if (service.build && built.insert(service.image).second)
      commands.push_back(buildCommand(service.image, *service.build));
    // Without a tag, `docker save` writes every image of the repository.
    const char* tag = compose::containsAny(compose::baseName(service.image), ":") ? "" : ":latest";
    commands.push_back(
        service.build ? fmt::format("docker save {} | {} -", shellQuote(service.image + tag), add)
                      : fmt::format("{} {}", add, shellQuote(service.image)));
  }
  for (const auto& [path, source] : result.data.to_host)
    commands.push_back(copyCommand(source, path, report.host));
  for (const Words& round : result.rounds) {
    commands.push_back(program + " apply");
    for (const std::string& name : round)
      commands.back() += fmt::format(" --set {}={}", compose::plainName(name),
                                     result.services.at(name).release.version);
  }
  for (const auto& [service, sources] : result.data.to_volumes)
    commands.push_back(
        fmt::format("{} | {} data import {}/0", packCommand(sources), program, service));
  return commands;
}

// Equal findings of one file share a line: "compose.yaml:4,9: labels".
Words findingLines(const std::vector<Problem>& findings) {
  std::vector<std::pair<std::string, std::string>> order;
  std::map<std::pair<std::string, std::string>, std::set<int>> numbers;
  for (const Problem& one : findings) {
    const std::pair key(one.where.file, one.hint.empty()
                                            ? one.message
                                            : fmt::format("{}; {}", one.message, one.hint));
    if (!numbers.contains(key)) order.push_back(key);
    numbers[key].insert(one.where.line);
  }
  Words lines;
  for (const auto& key : order) {
    numbers[key].erase(0);
    lines.push_back(fmt::format("{}{}{}: {}", key.first, numbers[key].empty() ? "" : ":",
                                fmt::join(numbers[key], ","), key.second));
  }
  return lines;
}

Words dataLines(const compose::DataToCopy& data) {
  Words lines;
  for (const auto& [name, place] : data.docker_volumes)
    lines.push_back(fmt::format("Docker's volume {} becomes {}", name, place));
  for (const auto& [path, source] : data.to_host)
    lines.push_back(fmt::format("{} becomes {}", source, path));
  for (const auto& [service, sources] : data.to_volumes)
    for (const auto& [name, source] : sources)
      lines.push_back(fmt::format("{} becomes the volume {} of {}/0", source, name, service));
  return lines;
}

}  // namespace

std::string importText(const ImportReport& report) {
  const compose::Conversion& result = report.conversion;
  std::string text;
  const auto section = [&](const std::string& heading, const Words& lines) {
    if (!lines.empty())
      text += fmt::format("{}{}:\n", text.empty() ? "" : "\n", printable(heading));
    for (const std::string& line : lines) text += fmt::format("  {}\n", printable(line));
  };
  section(report.dry_run ? "Would write" : "Wrote", report.written);
  section("Ignored", findingLines(report.ignored));
  section("To check", findingLines(result.notes.sorted()));
  section("Data, which is not copied (see compose.md in the manual)", dataLines(result.data));
  for (const auto& [name, why] : result.refused) section("Refused " + name, findingLines(why));
  section(fmt::format("To deploy {}on {}, run", result.refused.empty() ? "" : "the other services ",
                      report.host.name),
          nextCommands(report));
  return text;
}

Json importJson(const ImportReport& report) {
  Json versions = Json::object();
  Json refused = Json::object();
  for (const auto& [name, service] : report.conversion.services)
    versions[compose::plainName(name)] = service.release.version;
  for (const auto& [name, why] : report.conversion.refused) refused[name] = problemsJson(why);
  return {{"format", 1},
          {"dry_run", report.dry_run},
          {"written", report.written},
          {"services", versions},
          {"refused", refused},
          {"ignored", problemsJson(report.ignored)},
          {"notes", problemsJson(report.conversion.notes.sorted())},
          {"data", dataLines(report.conversion.data)},
          {"commands", nextCommands(report)}};
}

}  // namespace cctl::cli
