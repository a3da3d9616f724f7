#include "cli/repository/init_command.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "base/subprocess.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/repository/application_files.h"
#include "cli/repository/application_rules.h"
#include "cli/repository/secrets_file.h"
#include "cli/repository/work_tree.h"
#include "model/core/address_host.h"
#include "model/parse/disk_files.h"
#include "model/parse/schema.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

constexpr Millis kVersionQueryTime{30'000};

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
                           const std::string& next_steps, const SecretsAddition& secrets = {}) {
  for (const InitFile& file : files)
    if (cctl::exists(dir + "/" + file.path))
      return fail(Code::kUsage,
                  "{}/{} exists already; init never overwrites: name another directory, or add to "
                  "an inventory with -i",
                  dir, file.path);
  const bool dry_run = context.globals().dry_run;
  std::string text;
  Json written = Json::array();
  // The secrets come first: after a failure here, the same command can run again.
  if (!dry_run) CCTL_CHECK(appendSecrets(secrets));
  if (!secrets.missing.empty()) {
    text += fmt::format("{} {} to {}, which only you can read; keep a copy of it\n",
                        dry_run ? "would add" : "added", fmt::join(secrets.missing, ", "),
                        secrets.path);
    written.push_back(secrets.path);
  }
  if (!secrets.present.empty())
    text += fmt::format("kept {} in {}\n", fmt::join(secrets.present, ", "), secrets.path);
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

std::string nextStepsText(const ApplicationDraft& draft, const std::string& cd_line,
                          const std::string& deploy) {
  std::string text =
      fmt::format("\nTo {}build the current git commit and roll it out:\n{}",
                  draft.backing.empty() ? "" : "start what the application needs, ", cd_line);
  for (const BackingService& one : draft.backing)
    text += fmt::format("  clusterctl deploy {} {}{}\n", one.nameFor(draft.options.name), one.tag,
                        &one == &draft.backing.front() ? " --install-packages" : "");
  return fmt::format("{}  clusterctl {}\n", text, deploy);
}

std::string askInstalledVersion(const std::string& program) {
  const auto done = runSubprocess({{program, "--version"}, ""}, Deadline::in(kVersionQueryTime));
  return done && done->exit_status == 0 ? done->out : "";
}

// Whether the command only adds the services of --with to an application of the inventory.
bool extendsApplication(const Inventory* joined, const ApplicationOptions& options) {
  return joined != nullptr && joined->hasService(ServiceName(options.name)) &&
         !options.with.empty() &&
         options == ApplicationOptions{.name = options.name, .with = options.with};
}

Result<int> initApplication(Context& context, const InitOptions& options, const InitHost& host) {
  ApplicationOptions application = options.application;
  if (application.name.empty()) application.name = nameOfDirectory(options.dir);
  if (const auto name = parseServiceName(application.name); !name)
    return fail(Code::kUsage, "{}; name the application with --app", name.error().message);
  CCTL_TRY(const Inventory* joined, inventoryToJoin(context, options));
  if (!application.domain.empty()) {
    const auto parse = isAddressHost(application.domain) ? parseAddressHost : parseDnsName;
    CCTL_TRY(application.domain, asUsage(parse(application.domain)));
    if (joined == nullptr && !application.accept_terms && !isAddressHost(application.domain))
      application.accept_terms = asksForTerms(context);
  }
  if (context.cancel().cancelled()) return fail(Code::kCancelled, "interrupted");
  const DiskFiles disk;
  const RepositoryFiles files{disk, options.dir};
  const bool extends = !options.host && extendsApplication(joined, application);
  CCTL_TRY(const ApplicationDraft draft,
           extends ? draftBackingServices(files, application)
                   : draftApplication(files, askInstalledVersion, application));
  CCTL_TRY(const ApplicationFiles made,
           joined == nullptr ? filesOfNewInventory(options.dir, draft, host)
           : extends         ? filesToExtend(*joined, draft)
                             : filesToJoin(*joined, options.dir, draft,
                                           options.host ? std::optional(host) : std::nullopt));
  CCTL_TRY(const SecretsAddition secrets,
           planSecretsAddition(application.name, draft.secrets, options.dir));
  const std::string text = decisionsText(draft, made);
  if (joined == nullptr)
    return writeInitFiles(context, options.dir, made.files, text,
                          nextStepsText(draft, options.cdLine(), "deploy"), secrets);
  const std::string next_steps = nextStepsText(draft, "", "deploy " + application.name);
  return writeInitFiles(context, joined->directory, made.files, context.advice().in(text),
                        context.advice().in(next_steps), secrets);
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
  app.add_option("--with", application.with)->allow_extra_args(false)->delimiter(',');
  app.callback(
      [options, &app] { options->names_inventory = app.get_parent()->count("--inventory") > 0; });
  return [options](Context& context) { return runInit(context, *options); };
}

}  // namespace cctl::cli
