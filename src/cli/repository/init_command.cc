#include "cli/repository/init_command.h"

#include <CLI/CLI.hpp>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/repository/application_files.h"
#include "model/parse/disk_files.h"
#include "model/parse/load.h"
#include "model/parse/schema.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

struct InitOptions {
  std::string dir = ".";
  std::string host = "localhost";
  ApplicationOptions application;

  std::string cdLine() const {
    return dir == "." ? "" : fmt::format("  {}\n", ssh::shellJoin({"cd", dir}));
  }
};

Result<int> writeInitFiles(Context& context, const std::string& dir,
                           const std::vector<InitFile>& files, const std::string& next_steps) {
  for (const InitFile& file : files)
    if (cctl::exists(dir + "/" + file.path))
      return fail(Code::kUsage,
                  "{}/{} exists already; init never overwrites: name another directory", dir,
                  file.path);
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
                      dry_run ? text : text + next_steps);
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

Result<int> initApplication(Context& context, const InitOptions& options) {
  ApplicationOptions application = options.application;
  if (application.name.empty()) application.name = nameOfDirectory(options.dir);
  if (const auto name = parseServiceName(application.name); !name)
    return fail(Code::kUsage, "{}; name the application with --app", name.error().message);
  if (!application.domain.empty()) {
    CCTL_TRY(application.domain, asUsage(parseDnsName(application.domain)));
    application.accept_terms = application.accept_terms || asksForTerms(context);
  }
  if (context.cancel().cancelled()) return fail(Code::kCancelled, "interrupted");
  CCTL_TRY(const ApplicationFiles made,
           applicationFiles(DiskFiles(), options.dir, options.host, application));
  std::string text = "\n";
  for (const std::string& note : made.notes) text += note + "\n";
  text += fmt::format("To build the current git commit and roll it out:\n{}  clusterctl deploy\n",
                      options.cdLine());
  return writeInitFiles(context, options.dir, made.files, text);
}

Result<int> runInit(Context& context, const InitOptions& options) {
  const std::vector<InitFile> sample = initFiles(options.host);
  MemoryFiles trial;
  for (const InitFile& file : sample) trial.put(file.path, file.content);
  if (!loadInventoryOrError(trial, "inventory"))
    return fail(Code::kUsage,
                "--host {}: neither a host name nor an IPv4 address; for others give a name here, "
                "and its address (and ssh user) in cluster.yaml",
                printable(options.host));
  if (options.application != ApplicationOptions()) return initApplication(context, options);
  std::string text = fmt::format(
      "\nWrite your hosts into inventory/cluster.yaml (now: {}), then:\n{}"
      "  clusterctl ping\n"
      "  clusterctl release add hello 1.0.0 releases-src/hello\n"
      "  clusterctl deploy hello 1.0.0\n",
      options.host, options.cdLine());
  if (std::ranges::any_of(std::array{"/Dockerfile", "/Procfile", "/.git"},
                          [&](const char* name) { return cctl::exists(options.dir + name); }))
    text +=
        "\nThis is a sample. For the application in this directory, delete these files, and run "
        "init with --domain or --app.\n";
  return writeInitFiles(context, options.dir, sample, text);
}

}  // namespace

Run defineInit(CLI::App& app) {
  auto options = std::make_shared<InitOptions>();
  ApplicationOptions& application = options->application;
  app.add_option("DIR", options->dir);
  app.add_option("--host", options->host);
  app.add_option("--app", application.name);
  CLI::Option* const domain = app.add_option("--domain", application.domain);
  app.add_flag("--accept-terms", application.accept_terms)->needs(domain);
  app.add_option("--build", application.build);
  app.add_option("--run", application.run);
  app.add_option("--port", application.port)->check(CLI::Range(1, 65535));
  return [options](Context& context) { return runInit(context, *options); };
}

}  // namespace cctl::cli
