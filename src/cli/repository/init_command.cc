#include "cli/repository/init_command.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/repository/application_files.h"
#include "cli/repository/application_rules.h"
#include "cli/repository/work_tree.h"
#include "model/parse/disk_files.h"
#include "model/parse/schema.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

struct InitOptions {
  std::string dir = ".";
  std::optional<std::string> host;
  bool names_inventory = false;  // with -i or its variable
  ApplicationOptions application;

  std::string cdLine() const {
    return dir == "." ? "" : fmt::format("  {}\n", ssh::shellJoin({"cd", dir}));
  }
};

Result<int> writeInitFiles(Context& context, const std::string& dir,
                           const std::vector<InitFile>& files, const std::string& decisions,
                           const std::string& next_steps) {
  for (const InitFile& file : files)
    if (cctl::exists(dir + "/" + file.path))
      return fail(Code::kUsage,
                  "{}/{} exists already; init never overwrites: name another directory, or add an "
                  "application to an inventory with -i",
                  dir, file.path);
  const bool dry_run = context.globals().dry_run;
  std::string text;
  Json written = Json::array();
  for (const InitFile& file : files) {
    const std::string path = dir + "/" + file.path;
    text += fmt::format("{} {}\n", dry_run ? "would write" : "wrote", path);
    written.push_back(path);
    if (dry_run) continue;
    CCTL_CHECK(makeDirs(path.substr(0, path.rfind('/'))));
    CCTL_CHECK(replaceFile(path, file.content, file.executable ? 0755 : 0644));
  }
  context.printEither({{"format", 1}, {"dry_run", dry_run}, {"written", written}},
                      text + decisions + (dry_run ? "" : next_steps));
  return kExitOk;
}

std::string nameOfDirectory(const std::string& dir) {
  std::error_code ignored;
  const auto path =
      std::filesystem::weakly_canonical(std::filesystem::absolute(dir, ignored), ignored);
  std::string name = toLowerAscii((path / "").parent_path().filename().string());
  for (char& c : name)
    if (!isAlphanumericOr("_", {&c, 1})) c = '-';
  return name;
}

// --yes confirms changes, but accepts no contract.
bool asksForTerms(Context& context) {
  return !context.globals().yes && !context.globals().dry_run &&
         context.confirm(
             "HTTPS needs certificates from Let's Encrypt. Do you accept its terms "
             "(https://letsencrypt.org/repository/)?");
}

// Null if `init` is to write a new one. A mistyped -i must not give a cluster on localhost.
Result<const Inventory*> inventoryToJoin(Context& context, const InitOptions& options) {
  if (!options.names_inventory) return nullptr;
  const std::string& named = context.globals().inventory;
  for (const char* file : {"/cluster.yaml", "/cluster.yml", "/cluster.json"})
    if (cctl::exists(named + file)) return context.inventory();
  if (options.host || liesIn(named, options.dir + "/inventory")) return nullptr;
  return fail(Code::kUsage,
              "{} has no cluster.yaml; pass -i the inventory that the application is to join",
              named);
}

std::string decisionsText(const ApplicationDraft& draft, const ApplicationFiles& made) {
  std::string text = "\n";
  for (const auto& [subject, decision] : draft.decisions)
    text += fmt::format("{:<11}{}\n", subject, decision);
  for (const auto* notes : {&draft.notes, &made.notes})
    for (const std::string& note : *notes) text += fmt::format("\n{}\n", note);
  return printable(text);
}

Result<int> initApplication(Context& context, const InitOptions& options, const InitHost& host) {
  ApplicationOptions application = options.application;
  if (application.name.empty()) application.name = nameOfDirectory(options.dir);
  if (const auto name = parseServiceName(application.name); !name)
    return fail(Code::kUsage, "{}; name the application with --app", name.error().message);
  CCTL_TRY(const Inventory* joined, inventoryToJoin(context, options));
  if (!application.domain.empty()) {
    CCTL_TRY(application.domain, asUsage(parseDnsName(application.domain)));
    if (joined == nullptr && !application.accept_terms)
      application.accept_terms = asksForTerms(context);
  }
  if (context.cancel().cancelled()) return fail(Code::kCancelled, "interrupted");
  CCTL_TRY(const ApplicationDraft draft, draftApplication(DiskFiles(), options.dir, application));
  CCTL_TRY(const ApplicationFiles made,
           joined == nullptr ? filesOfNewInventory(options.dir, draft, host)
                             : filesToJoin(*joined, options.dir, draft,
                                           options.host ? std::optional(host) : std::nullopt));
  const std::string text = decisionsText(draft, made);
  const std::string next = "\nTo build the current git commit and roll it out:\n";
  if (joined == nullptr)
    return writeInitFiles(context, options.dir, made.files, text,
                          next + options.cdLine() + "  clusterctl deploy\n");
  return writeInitFiles(
      context, joined->directory, made.files, context.advice().in(text),
      context.advice().in(fmt::format("{}  clusterctl deploy {}\n", next, application.name)));
}

Result<int> runInit(Context& context, const InitOptions& options) {
  CCTL_TRY(const InitHost host, parseInitHost(options.host.value_or("localhost")));
  if (options.application != ApplicationOptions()) return initApplication(context, options, host);
  std::string text = fmt::format(
      "\nWrite your hosts into inventory/cluster.yaml (now: {}), then:\n{}"
      "  clusterctl ping\n"
      "  clusterctl release add hello 1.0.0 releases-src/hello\n"
      "  clusterctl deploy hello 1.0.0\n",
      host.name, options.cdLine());
  if (std::ranges::any_of(std::array{"/Dockerfile", "/Procfile", "/.git"},
                          [&](const char* name) { return cctl::exists(options.dir + name); }))
    text +=
        "\nThis is a sample. For the application in this directory, delete these files, and run "
        "init with --domain or --app.\n";
  return writeInitFiles(context, options.dir, initFiles(host.name, host.settings), "", text);
}

}  // namespace

Run defineInit(CLI::App& app) {
  auto options = std::make_shared<InitOptions>();
  ApplicationOptions& application = options->application;
  app.add_option("DIR", options->dir);
  app.add_option_function<std::string>(
      "--host", [options](const std::string& host) { options->host = host; });
  app.add_option("--app", application.name);
  CLI::Option* const domain = app.add_option("--domain", application.domain);
  app.add_flag("--accept-terms", application.accept_terms)->needs(domain);
  app.add_option("--build", application.build);
  app.add_option("--run", application.run);
  app.add_option("--port", application.port)->check(CLI::Range(1, 65535));
  app.callback(
      [options, &app] { options->names_inventory = app.get_parent()->count("--inventory") > 0; });
  return [options](Context& context) { return runInit(context, *options); };
}

}  // namespace cctl::cli
