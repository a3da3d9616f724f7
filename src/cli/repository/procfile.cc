#include "cli/repository/procfile.h"

#include <algorithm>
#include <set>

#include "base/byte_order_mark.h"
#include "base/digest.h"
#include "base/split.h"
#include "model/core/route.h"
#include "model/core/utf8.h"
#include "model/parse/schema.h"

namespace cctl::cli {
namespace {

std::string shellLineOfRun(const std::vector<TemplateText>& run) {
  if (run.size() == 3 && run[1].text == "-c") {
    const std::string& script = run[2].text;
    // Up to 0.7.0, `init` set PATH in each command.
    const size_t after_path = script.starts_with("PATH=$PWD/") ? script.find(';') + 1 : 0;
    return shellLineOf(std::string(withoutBlanks(script.substr(after_path))));
  }
  std::string line;
  for (const TemplateText& word : run) line += (line.empty() ? "" : " ") + word.text;
  return shellLineOf(line);
}

}  // namespace

std::string_view withoutBlanks(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t\r"), text.size()));
  return text.substr(0, text.find_last_not_of(" \t\r") + 1);
}

Result<Procfile> parseProcfile(std::string_view text) {
  text = withoutByteOrderMark(text);
  Procfile processes;
  int number = 0;
  for (std::string_view line : splitAt(text, "\n")) {
    ++number;
    line = withoutBlanks(line);
    if (line.empty() || line.starts_with('#')) continue;
    const size_t colon = line.find(':');
    const std::string name = toLowerAscii(withoutBlanks(line.substr(0, colon)));
    if (colon >= line.size() - 1 || !isAlphanumericOr("_-", name) || findBadByte(line) ||
        line.contains('\r'))
      return fail(Code::kBadInput, "Procfile:{}: expected a line of NAME: COMMAND, in UTF-8",
                  number);
    if (!processes.emplace(name, withoutBlanks(line.substr(colon + 1))).second)
      return fail(Code::kBadInput, "Procfile:{}: {} is defined twice", number, name);
  }
  return processes;
}

// With `exec`, the shell does not stand between the shim and a simple command.
std::string shellLineOf(const std::string& command) {
  const std::string first = command.substr(0, command.find_first_of(" \t"));
  const bool is_simple =
      command.find_first_of(";&|(\n") == std::string::npos && first != "exec" && first != ".";
  const char* prefix = !first.contains('=') ? "exec " : "exec env ";
  return is_simple ? prefix + command : command;
}

ops::ProcfileUse compareProcfile(const Procfile& procfile, const Inventory& inventory,
                                 const ServiceName& application) {
  std::set<std::string> used;
  for (const ServiceName& process : inventory.processesOf(application)) {
    const Manifest& manifest = inventory.services.at(process);
    used.insert(shellLineOfRun(manifest.run));
    // An image's own command takes the place of `web`.
    if (manifest.run.empty() && procfile.contains("web"))
      used.insert(shellLineOf(procfile.at("web")));
    if (const auto& hook = manifest.hooks.pre_deploy)  // a wrapper may come first
      for (auto word = hook->run.begin(); word != hook->run.end(); ++word)
        used.insert(shellLineOfRun(std::vector(word, hook->run.end())));
  }
  const auto digest_of = [](const std::string& command) { return sha256Hex(command).substr(0, 8); };
  ops::ProcfileUse use;
  for (const auto& [name, command] : procfile) {
    use.lines[name] = digest_of(command);
    if (!used.contains(shellLineOf(command))) use.unused.push_back(name);
  }
  if (use.unused.empty()) return use;
  for (const std::string& line : used)
    for (const std::string_view added : {"", "exec ", "exec env "})  // by shellLineOf()
      if (line.starts_with(added)) use.in_manifest.push_back(digest_of(line.substr(added.size())));
  return use;
}

}  // namespace cctl::cli
