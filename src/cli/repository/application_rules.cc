#include "cli/repository/application_rules.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/json.h"
#include "base/split.h"
#include "cli/repository/rails_database.h"
#include "cli/repository/secrets_file.h"
#include "model/compose/words.h"
#include "model/parse/schema.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

// A rule edits the draft, and returns what it has decided and why. Empty: it does not apply.
using Decision = Result<std::string>;

struct UsualBuild {
  const char* file;
  std::string_view language;  // its first row that matches counts
  const char* command;
  const char* script_runner;  // for the script `build` of package.json
  const char* programs;       // a directory for PATH
};
constexpr UsualBuild kUsualBuilds[] = {
    {"pnpm-lock.yaml", "node", "pnpm install --frozen-lockfile", "pnpm", "node_modules/.bin"},
    {"yarn.lock", "node", "yarn install --frozen-lockfile", "yarn", "node_modules/.bin"},
    {"bun.lock", "node", "bun install --frozen-lockfile", "bun", "node_modules/.bin"},
    {"package-lock.json", "node", "npm ci", "npm", "node_modules/.bin"},
    {"uv.lock", "python", "uv sync --frozen --no-dev --no-editable --python /usr/bin/python3", "",
     ".venv/bin"},
    {"requirements.txt", "python",
     "/usr/bin/python3 -m venv venv && venv/bin/pip install -r requirements.txt", "", "venv/bin"},
    {"poetry.lock", "python",
     "/usr/bin/python3 -m venv venv && . venv/bin/activate && poetry install --only main --no-root",
     "", "venv/bin"},
    // A binstub of `bundle`, here or in bin/, would demand the lock file's Bundler from the host.
    {"Gemfile.lock", "ruby",
     "bundle config set --local deployment true && bundle install && "
     "BUNDLE_BIN=vendor/bundle/bin bundle binstubs --all && rm -f vendor/bundle/bin/bundle",
     "", "vendor/bundle/bin"},
    {"composer.lock", "php", "composer install --no-dev", "", ""},
    {"go.sum", "go", "go build -o bin/ ./...", "", "bin"},
    {"Cargo.lock", "rust", "cargo build --release --locked", "", ""},
};

// What a Dockerfile inherits from common base images. The first match counts.
struct KnownBase {
  std::string_view name;  // empty: any
  std::string_view in_tag;
  int port;
  bool has_user;
};
constexpr KnownBase kKnownBases[] = {
    {"nginx-unprivileged", "", 8080, true},
    {"nginx", "", 80, false},
    {"httpd", "", 80, false},
    {"caddy", "", 80, false},
    {"php", "apache", 80, false},
    {"aspnet", "6.0", 80, false},
    {"aspnet", "7.0", 80, false},
    {"aspnet", "", 8080, false},
    {"", "nonroot", 0, true},
};

constexpr int kPortForAnyProgram = 8080;
constexpr char kSearchPathOfHosts[] =
    "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

KnownBase knownBaseOf(const FinalStage& image) {
  const std::string reference = compose::baseName(image.base);
  const auto parts = splitAt(reference, ":@");
  const std::string_view tag = parts.size() > 1 ? parts[1] : "";
  for (const KnownBase& one : kKnownBases)
    if ((one.name.empty() || one.name == parts[0]) && tag.contains(one.in_tag)) return one;
  return {};
}

// Of "8000", "0.0.0.0:8000" or "http://+:8000". 0 for other text.
int portAtEndOf(std::string_view text) {
  const int64_t port = parseInteger(text.substr(text.rfind(':') + 1)).value_or(0);
  return port > 0 && port <= UINT16_MAX ? static_cast<int>(port) : 0;
}

// The server is the last part of a line such as `pg_isready -p 5432 && serve -p 80`.
int portInCommand(std::string line) {
  std::ranges::replace(line, '=', ' ');
  std::string previous;
  int port = 0;
  for (const std::string& word : looseWordsOf(splitAt(line, ";&").back())) {
    if (portAtEndOf(word) != 0 &&
        (compose::isOneOf(previous, "-p --port -port -b --bind -l --listen --urls PORT") ||
         previous.ends_with("server.port") || word.starts_with(':') ||
         compose::containsAny(word, "0.0.0.0: [::]:")))
      port = portAtEndOf(word);
    previous = word;
  }
  return port;
}

int portInEnvironment(const FinalStage& image) {
  for (const char* name : {"PORT", "HTTP_PORT", "SERVER_PORT", "APP_PORT", "FLASK_RUN_PORT",
                           "UVICORN_PORT", "ASPNETCORE_HTTP_PORTS", "ASPNETCORE_URLS"})
    if (image.env.contains(name)) return portAtEndOf(image.env.at(name));
  return 0;
}

// The port of EXPOSE that most likely speaks plain HTTP, as 3000 of "22 3000". 0 if there is none.
int likeliestExposedPort(const FinalStage& image) {
  std::vector<int> ports;
  for (const std::string& word : image.exposed)
    if (const int port = portAtEndOf(word); port != 0) ports.push_back(port);
  const auto rank = [](int port) {
    const bool is_usual = compose::isOneOf(std::to_string(port), "80 3000 4000 5000 8000 8080");
    const bool is_for_tls = port % 1000 == 443;
    return std::tuple(!is_usual, is_for_tls, port / 1000 != 8, port < 1024, port);
  };
  return ports.empty() ? 0 : std::ranges::min(ports, {}, rank);
}

// Empty unless ENTRYPOINT names a shell script of the repository.
std::string readEntrypointScript(const RepositoryFiles& files, const FinalStage& image) {
  for (const std::string& word : looseWordsOf(image.entrypoint))
    for (const std::string& source : image.sourcesOf(word)) {
      std::string text = files.read(source).value_or("");
      const bool names_shell = text.starts_with("#!") && text.find("sh") < text.find('\n');
      if (names_shell || (!text.empty() && source.ends_with(".sh"))) return text;
    }
  return "";
}

Decision decideProgram(const RepositoryFiles& files, ApplicationDraft& draft) {
  const ApplicationOptions& options = draft.options;
  if (!options.run.empty()) {
    draft.processes = {{"web", options.run}};
    return "the command of --run; the host needs its runtime";
  }
  if (files.has("Procfile")) {
    CCTL_TRY(draft.processes, files.read("Procfile").and_then(parseProcfile));
    if (const auto line = draft.processes.extract("release")) draft.migration = line.mapped();
  }
  if (files.has("Dockerfile") && options.build.empty()) {
    CCTL_TRY(draft.image, files.read("Dockerfile").and_then(readFinalStage));
    draft.image->entrypoint_script = readEntrypointScript(files, *draft.image);
    std::string& web = draft.processes["web"];
    if (web.empty()) return "the Dockerfile's image, with its own command";
    if (draft.image->command.empty() &&
        (draft.image->entrypoint.empty() || draft.image->hasWrapper()))
      return "the Dockerfile's image, with the Procfile's `web`";
    web.clear();
    return "the Dockerfile's image, whose own command replaces the Procfile's `web`";
  }
  if (!files.has("Procfile") && !options.build.empty())
    return fail(Code::kUsage, "--build needs a Procfile, or --run COMMAND");
  if (!files.has("Procfile"))
    return fail(Code::kUsage,
                "{}/ has neither a Dockerfile nor a Procfile; pass --run COMMAND, or convert a "
                "Compose file with 'clusterctl import'",
                files.dir);
  if (!draft.processes.contains("web") &&
      (draft.processes.empty() || !options.domain.empty() || options.port != 0))
    return fail(Code::kBadInput,
                "the Procfile has no process `web`; add one, or pass --run COMMAND");
  return "the Procfile's commands; the host needs their runtime";
}

Decision decideBuild(const RepositoryFiles& files, ApplicationDraft& draft) {
  if (draft.image) return "";
  draft.build = draft.options.build;
  if (!draft.build.empty()) return "the command of --build";
  const bool has_script = files.read("package.json")
                              .and_then([](const std::string& text) { return parseJson(text); })
                              .value_or(Json())
                              .contains(Json::json_pointer("/scripts/build"));
  std::set<std::string_view> languages;
  std::vector<std::string> steps;
  std::vector<std::string> sources;
  std::string search_path;
  for (const UsualBuild& one : kUsualBuilds) {
    if (!files.has(one.file) || !languages.insert(one.language).second) continue;
    sources.push_back(fmt::format("`{}`, for {}", one.command, one.file));
    steps.emplace_back(one.command);
    if (has_script && *one.script_runner != 0) {
      steps.push_back(fmt::format("{} run build", one.script_runner));
      sources.push_back(fmt::format("`{}`", steps.back()));
    }
    // Scripts such as gunicorn name the interpreter in the build's temporary directory.
    if (one.language == "python") {
      draft.python = fmt::format("{}/python", one.programs);
      steps.push_back(fmt::format(
          "find {} -type f -exec sed -i '1s|^#!.*/python.*|#!/usr/bin/env python3|' {{}} +",
          one.programs));
    }
    if (*one.programs != 0) search_path += fmt::format("{{{{release_dir}}}}/{}:", one.programs);
  }
  if (!search_path.empty()) draft.env["PATH"] = search_path + kSearchPathOfHosts;
  if (steps.empty()) return "none, because there is no known lock file; `build.run` sets one";
  draft.build = fmt::to_string(fmt::join(steps, " && "));
  return fmt::to_string(fmt::join(sources, "; "));
}

Decision decideArguments(const RepositoryFiles& /*files*/, ApplicationDraft& draft) {
  if (!draft.image || draft.image->open_arguments.empty()) return "";
  const std::set<std::string>& names = draft.image->open_arguments;
  draft.notes.push_back(
      fmt::format("To give an ARG a value, add this to `build` in the manifest:\n  options: "
                  "[--build-arg={}=VALUE]",
                  *names.begin()));
  return fmt::format("none for ARG {}", fmt::join(names, ", "));
}

Decision decidePort(const RepositoryFiles& /*files*/, ApplicationDraft& draft) {
  if (!draft.processes.contains("web")) return "";
  draft.port = draft.options.port;
  if (draft.port != 0) return fmt::format("{}, from --port", draft.port);
  const std::string& web = draft.processes.at("web");
  if (!draft.image) {
    draft.port = portInCommand(web);
    return draft.port == 0 ? "any free one, in $PORT"
                           : fmt::format("{}, from the command", draft.port);
  }
  const FinalStage& image = *draft.image;
  const std::string command =
      expandVariables(web.empty() ? image.entrypoint + " " + image.command : web, image.env);
  const std::pair<int, const char*> candidates[] = {
      {image.exposed.size() == 1 ? portAtEndOf(*image.exposed.begin()) : 0, "from EXPOSE"},
      {portInCommand(command), "from the command"},
      {portInEnvironment(image), "from ENV"},
      {compose::containsAny(command, "$PORT ${PORT}") ? kPortForAnyProgram : 0,
       "which the command gets in $PORT"},
      {knownBaseOf(image).port, "as usual for the base image"}};
  for (const auto& [port, source] : candidates) {
    if (port == 0 || (image.exposed.size() > 1 && !image.exposed.contains(std::to_string(port))))
      continue;
    draft.port = port;
    return fmt::format("{}, {}", port, source);
  }
  const int exposed = likeliestExposedPort(image);
  draft.port = exposed != 0 ? exposed : kPortForAnyProgram;
  draft.notes.push_back(
      fmt::format("If the application ignores $PORT and serves HTTP on another port than {}, write "
                  "that one as `inside` in the manifest.",
                  draft.port));
  return fmt::format("{}, passed in $PORT; {}", draft.port,
                     exposed != 0
                         ? fmt::format("picked from EXPOSE {}", fmt::join(image.exposed, " "))
                         : "picked because the Dockerfile names none");
}

Decision decideReadiness(const RepositoryFiles& files, ApplicationDraft& draft) {
  if (!draft.processes.contains("web")) return "";
  // In Rails's image, a proxy opens the port before the application has started.
  const std::string routes = files.read("config/routes.rb").value_or("");
  if (!routes.contains("\n  get \"up\" => \"rails/health#show\"")) return "when the port is open";
  draft.health_path = "/up";
  return "when /up answers, from config/routes.rb";
}

Decision decideUser(const RepositoryFiles& /*files*/, ApplicationDraft& draft) {
  draft.has_auto_user = true;
  if (!draft.image) return "auto, an unprivileged account";
  const std::string user = draft.image->user.substr(0, draft.image->user.find(':'));
  const KnownBase base = knownBaseOf(*draft.image);
  if (user.empty() && base.has_user) return "auto, which gets the files of the base image's USER";
  if (!user.empty() && user != "root" && user != "0")
    return "auto, which gets the files of USER " + user;
  draft.has_auto_user = false;
  draft.notes.push_back(fmt::format(
      "A pipeline's token may not deploy a service that runs as root. {} this to the "
      "manifest:\nuser: auto",
      base.name == "nginx"
          ? "Build on nginxinc/nginx-unprivileged, whose port is 8080, and add"
          : "Give the files that the application writes to a USER in the Dockerfile, and add"));
  return user.empty() ? "the base image's, usually root, because the Dockerfile has no USER"
                      : "root, from USER";
}

Decision decideBacking(const RepositoryFiles& /*files*/, ApplicationDraft& draft) {
  CCTL_TRY(draft.backing, backingServicesNamed(draft.options.with));
  std::vector<std::string> added;
  for (const BackingService& one : draft.backing) {
    draft.env[one.variable] = one.urlTemplate(draft.options.name);
    draft.stand_ins[one.variable] = fmt::format("{}://build:build@127.0.0.1:1/0", one.scheme);
    draft.secrets.emplace_back(one.password);
    added.push_back(fmt::format("{}, in ${}", one.nameFor(draft.options.name), one.variable));
  }
  return fmt::to_string(fmt::join(added, "; "));
}

Decision decideDatabase(const RepositoryFiles& files, ApplicationDraft& draft) {
  auto databases = productionDatabasesOfRails(files.read("config/database.yml").value_or(""));
  if (databases.empty()) return "";
  draft.is_rails = true;
  RailsDatabase& primary = databases.front();
  if (!primary.has_url && draft.image && draft.image->env.contains("DATABASE_URL") &&
      draft.image->env.at("DATABASE_URL").starts_with("sqlite3:"))
    primary = railsDatabaseAt(draft.image->env.at("DATABASE_URL"));
  if (primary.adapter != "sqlite3") return "";
  const std::string top = draft.image ? draft.image->workdir : ".";
  std::set<std::string> dirs{compose::joinPath(top, "storage")};
  bool needs_other_file = false;
  for (const RailsDatabase& one : databases) {
    if (one.adapter != "sqlite3") continue;
    const std::string dir = compose::parentPath(compose::joinPath(top, one.file));
    // A volume at db/ would hide the migrations of later versions.
    if (!one.file.empty() && dir != top && dir != compose::joinPath(top, "db")) {
      if (draft.image || !dir.starts_with('/')) dirs.insert(dir);
    } else if (&one == &primary && !one.has_url) {
      needs_other_file = true;
    } else {
      return fail(Code::kBadInput,
                  "config/database.yml: a deploy could erase {}; give each SQLite database of "
                  "production a plain path in storage/, and run init again",
                  one.file.empty() ? "a database" : one.file);
    }
  }
  const bool has_server = draft.env.contains("DATABASE_URL");
  if (needs_other_file) draft.env.emplace("DATABASE_URL", "sqlite3:storage/production.sqlite3");
  if (!draft.image) dirs.insert({"log", "tmp"});
  draft.kept_dirs.assign(dirs.begin(), dirs.end());
  if (has_server)
    return "config/database.yml names SQLite; change it to PostgreSQL, and add the gem pg";
  return fmt::format("SQLite, from config/database.yml{}",
                     needs_other_file ? "; DATABASE_URL puts it into storage/" : "");
}

Decision decideFiles(const RepositoryFiles& /*files*/, ApplicationDraft& draft) {
  const FinalStage image = draft.image.value_or(FinalStage());
  for (const std::string& dir : image.volumes) {
    if (dir != "/tmp" && image.hasCodeIn(dir))
      return fail(Code::kBadInput,
                  "the Dockerfile's VOLUME {} has files of the build, and a volume there would "
                  "hide those of every later commit; remove that VOLUME, or name only a directory "
                  "with data, and run init again",
                  dir);
    if (dir.contains('$'))
      draft.notes.push_back(fmt::format("Add the real path of VOLUME {} to `volumes`.", dir));
    else if (std::ranges::count(draft.kept_dirs, dir) == 0)
      (dir == "/tmp" ? draft.memory_dirs : draft.kept_dirs).push_back(dir);
  }
  // Rails refuses to start while the PID file of the previous server exists.
  const auto has_pid_file = [&](const std::string& dir) {
    return compose::isAtOrBelow(compose::joinPath(image.workdir, "tmp/pids"), dir);
  };
  if (draft.overlaps() && (!draft.image || std::ranges::any_of(draft.kept_dirs, has_pid_file)))
    draft.env["PIDFILE"] = draft.image ? "/dev/shm/server.pid" : "{{conf_dir}}/../run/server.pid";
  const std::string overlap_advice =
      "If two versions may use those files at once, as with uploads and SQLite, add `order: "
      "start-first` to `upgrade`. No visitor then waits for a deploy.";
  const bool may_overlap = draft.processes.contains("web") && draft.canStartFirst();
  if (!draft.kept_dirs.empty()) {
    if (may_overlap && !draft.overlaps())
      draft.notes.push_back("A deploy stops the old process first, because it keeps files. " +
                            overlap_advice);
    return fmt::format("kept only in {}{}", fmt::join(draft.kept_dirs, ", "),
                       draft.processes.size() > 1 ? ", which all processes share" : "");
  }
  draft.notes.push_back(fmt::format(
      "To keep a directory with uploads or a SQLite database, add lines like these to the "
      "manifest:\nstateful: true\n{}{}",
      draft.image
          ? fmt::format("volumes: {{data: {}}}", compose::joinPath(draft.image->workdir, "data"))
          : "shared: [data]",
      draft.processes.size() > 1 ? "\n" + draft.sharingLine() : ""));
  if (may_overlap) draft.notes.push_back(overlap_advice);
  return draft.image ? "written files vanish at each restart and deploy"
                     : "the release is read-only, and its files vanish with it";
}

Decision decideWorkers(const RepositoryFiles& /*files*/, ApplicationDraft& draft) {
  std::vector<std::string> names;
  for (const auto& [name, command] : draft.processes)
    if (name != "web") names.push_back(name);
  return names.empty() ? "" : fmt::format("{}, from the Procfile", fmt::join(names, ", "));
}

Decision decideMigration(const RepositoryFiles& files, ApplicationDraft& draft) {
  if (!draft.migration.empty())
    return fmt::format("`{}`, from the Procfile's `release`", draft.migration);
  if (!files.isRails() || !files.has("config/database.yml"))
    return "none; `hooks.pre_deploy` sets one";
  if (draft.image && !draft.image->entrypoint.empty()) {
    const std::string& script = draft.image->entrypoint_script;
    if (script.empty() || compose::containsAny(script, "db: migrat"))
      return "left to the image's ENTRYPOINT";
  }
  draft.migration = "bin/rails db:prepare";
  return fmt::format("`{}`, as usual for Rails", draft.migration);
}

Decision decideSettings(const RepositoryFiles& files, ApplicationDraft& draft) {
  if ((draft.is_rails || files.isRails()) && !draft.image) {
    draft.env["RAILS_ENV"] = "production";
    return "RAILS_ENV=production";
  }
  if (!draft.django) return "";
  std::vector<std::string> names;
  const auto offer = [&](const char* setting, const std::string& value,
                         const std::string& in_build) {
    for (const std::string& name : draft.django->variablesFor(setting)) {
      draft.env[name] = value;
      draft.stand_ins[name] = in_build;
      names.push_back(name);
    }
  };
  if (!draft.options.domain.empty()) offer("ALLOWED_HOSTS", draft.options.domain, "localhost");
  if (draft.env.contains("REDIS_URL"))
    offer("CELERY_BROKER_URL", draft.env.at("REDIS_URL"), draft.stand_ins.at("REDIS_URL"));
  return names.empty() ? ""
                       : fmt::format("{}, which Django's settings read", fmt::join(names, ", "));
}

// Empty if the application needs none.
std::string secretKeyOf(const RepositoryFiles& files, const ApplicationDraft& draft) {
  if (files.isRails())
    return files.has("config/credentials.yml.enc") ? "RAILS_MASTER_KEY" : "SECRET_KEY_BASE";
  const auto names = draft.django.value_or(DjangoProject()).variablesFor("SECRET_KEY");
  return names.empty() ? "" : names.back();
}

Decision decideSecrets(const RepositoryFiles& files, ApplicationDraft& draft) {
  const std::string name = secretKeyOf(files, draft);
  if (name.empty()) return "";
  const std::string value = fmt::format("{{{{secret.{}}}}}", name);
  const bool writes_file = !draft.secrets.empty();
  draft.stand_ins[name] = "build";
  if (writes_file && name != "RAILS_MASTER_KEY") {  // which must fit the credentials
    draft.env[name] = value;
    draft.secrets.push_back(name);
  } else {
    draft.notes.push_back(
        fmt::format("Write {0}=... into {1}, and add this to the end of {5}:\n{2}  {0}: \"{3}\"{4}",
                    name, secretsFileOf(draft.options.name), draft.env.empty() ? "env:\n" : "",
                    value, writes_file ? "" : "\n" + secretsFromLine(draft.options.name),
                    draft.env.empty() ? "the manifest" : "`env` in the manifest"));
  }
  return fmt::format("{} needs {}", files.isRails() ? "Rails" : "Django", name);
}

// A project without static files has no STATIC_ROOT, so a failure must not end the build.
Decision decideAssets(const RepositoryFiles& /*files*/, ApplicationDraft& draft) {
  if (!draft.django || draft.image) return "";
  if (!draft.options.build.empty()) return "left to --build, which should run `collectstatic`";
  std::string command;
  for (const auto& [name, value] : draft.stand_ins) command += fmt::format("{}={} ", name, value);
  command += ssh::shellJoin({draft.python, draft.django->manage, "collectstatic", "--noinput"});
  draft.build += fmt::format(
      "{}{{ {} || echo 'warning: collectstatic failed, so the release lacks its static files; "
      "correct the error above, or remove that step from build.run' >&2; }}",
      draft.build.empty() ? "" : " && ", command);
  return fmt::format("`{} collectstatic` in the build, as usual for Django", draft.django->manage);
}

// A rule sees the decisions of those above it.
struct InitRule {
  const char* subject;
  Decision (*decide)(const RepositoryFiles&, ApplicationDraft&);
};
// clang-format off
constexpr InitRule kInitRules[] = {
    {"program",    decideProgram},
    {"build",      decideBuild},
    {"arguments",  decideArguments},
    {"port",       decidePort},
    {"ready",      decideReadiness},
    {"user",       decideUser},
    {"services",   decideBacking},
    {"database",   decideDatabase},
    {"files",      decideFiles},
    {"workers",    decideWorkers},
    {"migration",  decideMigration},
    {"settings",   decideSettings},
    {"secrets",    decideSecrets},
    {"assets",     decideAssets},
};
// clang-format on

}  // namespace

Result<ApplicationDraft> draftApplication(const RepositoryFiles& files,
                                          const AskVersion& ask_version,
                                          const ApplicationOptions& options) {
  ApplicationDraft draft{.options = options, .django = findDjangoProject(files)};
  for (const InitRule& rule : kInitRules) {
    CCTL_TRY(const std::string decision, rule.decide(files, draft));
    if (!decision.empty()) draft.decisions.emplace_back(rule.subject, decision);
  }
  if (draft.image) return draft;
  for (const std::string& pin : findUnmetPins(files, ask_version))
    draft.notes.push_back(pin +
                          ". The build and the host use the runtime that they have installed. For "
                          "that version, install it on both, or add a Dockerfile.");
  return draft;
}

Result<ApplicationDraft> draftProcesses(const RepositoryFiles& files, bool has_image) {
  ApplicationDraft draft;
  CCTL_CHECK(decideProgram(files, draft));
  if (!has_image) draft.image.reset();
  return draft;
}

Result<ApplicationDraft> draftBackingServices(const RepositoryFiles& files,
                                              const ApplicationOptions& options) {
  ApplicationDraft draft{.options = options};
  CCTL_TRY(const std::string decision, decideBacking(files, draft));
  draft.decisions.emplace_back("services", decision);
  return draft;
}

}  // namespace cctl::cli
