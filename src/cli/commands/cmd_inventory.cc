// schema, validate, hosts, render
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "cli/command.h"
#include "cli/exit_codes.h"
#include "cli/format/file_problems.h"
#include "cli/format/job_times.h"
#include "cli/format/plan_text.h"
#include "cli/format/report.h"
#include "cli/import/import_command.h"
#include "cli/processes.h"
#include "cli/repository/init_command.h"
#include "model/config/dependency_graph.h"
#include "model/parse/disk_files.h"
#include "model/parse/flatten.h"
#include "model/parse/load.h"
#include "model/reference/json_schema.h"
#include "model/render/render.h"
#include "model/render/unsafe_secrets.h"
#include "ops/core/audit_entry.h"
#include "ops/core/difference.h"
#include "ops/core/render.h"
#include "ops/queries/unapplied_edits.h"
#include "release/allowed_signers.h"
#include "transport/ssh_config.h"

namespace cctl::cli {
namespace {

// ---- schema ----------------------------------------------------------------------------------

Result<int> runSchema(Context& context, const std::string& kind) {
  for (const JsonSchema& schema : jsonSchemas()) {
    if (schema.kind != kind) continue;
    const std::string text(schema.text);
    context.printEither(Json::parse(text), text);
    return 0;
  }
  return fail(Code::kUsage, "there is no schema \"{}\"; use cluster, service or playbook",
              printable(kind));
}

Run defineSchema(CLI::App& app) {
  auto kind = std::make_shared<std::string>();
  app.add_option("KIND", *kind, "cluster, service or playbook")->required();
  return [kind](Context& context) { return runSchema(context, *kind); };
}

// ---- validate --------------------------------------------------------------------------------

// Of the file that `sign_off.allowed_signers` names: it may lie anywhere, so that loading the
// inventory does not read it.
std::vector<Problem> signerProblems(const Inventory& inventory) {
  std::string file = inventory.sign_off.allowed_signers;
  if (file.empty()) return {};
  file = ssh::expandTilde(file, ssh::homeDirectory());
  Problems problems;
  const auto text = DiskFiles().read(file);
  if (text) {
    (void)release::parseAllowedSigners(*text, file, problems);
  } else {
    std::string message = text.error().message;
    if (message.starts_with(file + ": ")) message.erase(0, file.size() + 2);
    problems.add({file, 0, 0}, message, "sign_off.allowed_signers names it");
  }
  return problems.sorted();
}

Result<protocol::GenerationSpec> renderSample(const Inventory& inventory, const Manifest& manifest,
                                              int index, const std::string& version) {
  const RenderInput sample = sampleInput(inventory, manifest, index);
  ops::HostConnection host;
  ops::GenerationRequestInput input{
      &inventory, &manifest, {manifest.service, index}, sample.version, "",
      1,          {},        &sample.endpoints};
  if (!version.empty()) input.version = Version(version);
  for (const auto& [name, port] : sample.ports) input.ports[name] = port;
  host.name = sample.host;
  host.root = sample.root;
  host.published_address = sample.host_address;
  const ops::RenderContext context{sample.secrets, sample.peers, {}, sample.members};
  input.context = &context;
  return ops::renderGeneration(host, input);
}

// Loading does not render, so it misses the limits on rendered sizes.
std::vector<Problem> renderProblems(const Inventory& inventory) {
  std::vector<Problem> problems;
  for (const auto& [name, manifest] : inventory.services)
    if (const auto spec = renderSample(inventory, manifest, 0, ""); !spec)
      problems.push_back(
          {{manifest.where.file, 0, 0}, "cannot be rendered: " + spec.error().message, ""});
  return problems;
}

// Only the cluster knows whether such a command is deployed already, and may stay.
std::vector<Problem> secretArgumentWarnings(const Inventory& inventory) {
  std::vector<Problem> warnings;
  for (const auto& [name, manifest] : inventory.services)
    for (const auto& [command, what, secret] : findSecretsInArguments(manifest))
      warnings.push_back(
          {command->front().where,
           fmt::format("{} has the secret {}, so a deploy refuses it if it is new or edited", what,
                       secret),
           "pass it in `env` or in a config file"});
  return warnings;
}

Result<int> runValidate(Context& context) {
  const std::string& dir = context.globals().inventory;
  LoadedInventory loaded = loadInventory(DiskFiles(), dir);
  if (loaded.ok() && loaded.inventory->team.empty())  // a team has no host to render for
    loaded.problems = renderProblems(*loaded.inventory);
  if (loaded.ok()) loaded.warnings.append_range(secretArgumentWarnings(*loaded.inventory));
  const auto& readable = loaded.ok() ? loaded.inventory : loaded.usable;
  if (readable)
    for (Problem& problem : signerProblems(*readable))
      loaded.problems.push_back(std::move(problem));
  const JobTimes jobs =
      loaded.problems.empty()
          ? nextJobTimes(*loaded.inventory, startOrder(loaded.inventory->services),
                         SystemClock().wall())
          : JobTimes{};
  if (context.json()) {
    const bool valid = loaded.problems.empty();
    context.printJson({{"format", 1},
                       {"valid", valid},
                       {"next_runs", jobs.utc},
                       {"problems", problemsJson(loaded.problems)},
                       {"warnings", problemsJson(loaded.warnings)}});
    return valid ? kExitOk : kExitBadInput;
  }
  for (const Problem& warning : loaded.warnings) context.progress().warning("", warning.text());
  if (!loaded.problems.empty()) return fail(toError(loaded.problems));
  const Inventory& inventory = *loaded.inventory;
  context.print(jobs.text + fmt::format("{}: cluster {}: {}, {}, {}: valid\n", dir,
                                        inventory.cluster, inventory.team.empty() ? counted(inventory.hosts.size(), "host") : "team " + inventory.team,
                                        counted(inventory.services.size(), "service"),
                                        counted(inventory.templates.size(), "template")));
  return 0;
}

Run defineValidate(CLI::App&) { return runValidate; }

// ---- hosts -----------------------------------------------------------------------------------

std::string joined(const std::set<std::string>& items) {
  std::string text;
  for (const std::string& item : items) text += (text.empty() ? "" : ",") + item;
  return text.empty() ? "-" : text;
}

Json hostJson(const Host& host) {
  return {{"host", host.name.str()},
          {"address", host.address},
          {"groups", host.groups},
          {"labels", host.labels},
          {"user", host.ssh.user.value_or("")},
          {"port", host.ssh.port.value_or(22)}};
}

Result<int> runHosts(Context& context) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const std::vector<HostName> names, context.limitedHosts());
  Json list = Json::array();
  Table table({"HOST", "ADDRESS", "USER", "GROUPS", "LABELS"});
  for (const HostName& name : names) {
    const Host& host = inventory->hosts.at(name);
    list.push_back(hostJson(host));
    std::set<std::string> labels;
    for (const auto& [key, value] : host.labels) labels.insert(key + "=" + value);
    table.add({name.str(), host.address, host.ssh.user.value_or("-"), joined(host.groups),
               joined(labels)});
  }
  if (context.json())
    context.printJson({{"format", 1}, {"hosts", list}});
  else
    context.print(table.text(context.painter()));
  return 0;
}

Run defineHosts(CLI::App&) { return runHosts; }

// ---- render ----------------------------------------------------------------------------------

struct RenderOptions {
  std::string target;
  std::string version;
  bool sample = false;
  bool manifest = false;
  bool show_secrets = false;
};

std::string specText(const protocol::GenerationSpec& spec) {
  std::string text = fmt::format("# {}/{} {}\n# run:", spec.service, spec.index, spec.version);
  for (const std::string& word : spec.argv) text += " " + word;
  for (const auto& [key, value] : spec.env) text += fmt::format("\n# env: {}={}", key, value);
  text += "\n";
  if (!spec.workdir.empty())
    text += fmt::format("# workdir: {}{}\n", spec.workdir.starts_with('/') ? "" : "RELEASE/",
                        spec.workdir);
  const auto addCommand = [&](const char* key, const std::optional<protocol::TimedCommand>& one) {
    if (one) text += fmt::format("# {}: {}\n", key, fmt::join(one->argv, " "));
  };
  addCommand("pre_start", spec.pre_start);
  addCommand("pre_stop", spec.pre_stop);
  addCommand("check", spec.check);
  addCommand("reload", spec.reload);
  for (const protocol::ConfigFile& file : spec.config)
    text += fmt::format("# ---- {} (mode {})\n{}", file.path, file.mode, file.content);
  return text;
}

// Of the instances that the target means; only the first one without --diff.
Result<std::vector<ops::RenderedInstance>> renderTarget(Context& context, const Manifest& manifest,
                                                        const Target& target,
                                                        const RenderOptions& options) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  operation->fleet.begin(operation->inventory().registry_hosts, ops::Need::kShim);
  CCTL_TRY(const ops::Desired desired, ops::readDesired(operation->registers, manifest.service));
  Placement placement;
  for (const Placed& placed : ops::placementOf(manifest.service, desired))
    if (target.covers(placed.instance)) placement.push_back(placed);
  if (!context.globals().diff && placement.size() > 1) placement.resize(1);
  if (placement.empty())
    return fail(Code::kNotFound,
                "{} is not deployed; --sample shows it with made-up ports and addresses",
                target.text());
  std::vector<HostName> hosts;
  for (const Placed& placed : placement) hosts.push_back(placed.host);
  operation->fleet.begin(hosts, ops::Need::kShim);
  const auto render = [&](const Placed& placed) {
    ops::Operation own = *operation;
    return ops::renderPlaced(own, manifest, placed, Version(options.version));
  };
  // The first goes alone, because the source of a secret may ask for a passphrase.
  std::vector<ops::RenderedInstance> all;
  CCTL_TRY(all.emplace_back(), render(placement.front()));
  placement.erase(placement.begin());
  for (auto& one : ops::forEachOf<ops::RenderedInstance>(operation->fleet, placement, render)) {
    CCTL_TRY(all.emplace_back(), std::move(one));
  }
  return all;
}

// The omitted keys whose default is a rule, and not only a number.
std::vector<std::string> keysWithRules(const protocol::GenerationSpec& spec) {
  std::vector<std::string> keys;
  for (const std::string& link : spec.links_waiting_once)
    keys.push_back("connect." + link + ".wait");
  if (spec.live && spec.live->is_patient) keys.emplace_back("health.live");
  if (spec.may_start_late) keys.emplace_back("health.start_timeout");
  if (spec.restart.retries_slowly) keys.emplace_back("restart.limit");
  return keys;
}

void printSpec(Context& context, const protocol::GenerationSpec& spec, bool show_secrets) {
  protocol::GenerationSpec shown = show_secrets ? spec : ops::withoutSecrets(spec);
  if (!context.json()) return context.print(specText(shown));
  shown.secrets.clear(), shown.facts.clear();
  shown.unset = keysWithRules(shown);
  context.printJson({{"format", 1}, {"generation", protocol::encode(shown)}});
}

void printDifferences(Context& context, const std::vector<ops::RenderedInstance>& all) {
  std::vector<FileDiff> diffs;
  Json list = Json::array();
  for (const ops::RenderedInstance& one : all) {
    const Difference difference = ops::differenceOf(one.running, one.fresh);
    const auto files = diffsOf(one.id.text(), difference.files);
    diffs.insert(diffs.end(), files.begin(), files.end());
    list.push_back(
        {{"instance", one.id.text()}, {"why", difference.reasons}, {"files", diffsJson(files)}});
  }
  if (context.json()) return context.printJson({{"format", 1}, {"instances", list}});
  context.print(diffs.empty() ? "no generated file differs from its copy on the host\n"
                              : diffText(diffs, context.painter()));
  for (ops::RenderedInstance one : all) {
    one.running.config.clear();
    one.fresh.config.clear();
    if (const std::string text = ops::diffOf(one.running, one.fresh); !text.empty())
      context.print(
          fmt::format("{} has another command or other variables:\n{}", one.id, printable(text)));
  }
}

Result<int> printManifest(Context& context, const Inventory& inventory, const Manifest& manifest,
                          const RenderOptions& options) {
  if (context.globals().diff || options.sample || !options.version.empty())
    return fail(Code::kUsage,
                "--manifest renders no templates: it cannot be combined with --diff, --sample or "
                "--version");
  const Node source =
      options.show_secrets ? manifest.source : sourceWithoutSecrets(inventory, manifest);
  context.printEither(
      {{"format", 1}, {"file", manifest.where.file}, {"manifest", Json::parse(source.canonical())}},
      fmt::format("# {}\n{}", manifest.where.file, writeYaml(source, true)));
  return 0;
}

Result<int> runRender(Context& context, const RenderOptions& options) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const Target target, asUsage(parseTarget(options.target)));
  CCTL_TRY(const Manifest* manifest, inventory->service(target.service.str()));
  if (!options.version.empty()) CCTL_CHECK(asUsage(parseVersion(options.version)));
  if (options.manifest) return printManifest(context, *inventory, *manifest, options);
  const bool diff = context.globals().diff;
  if (diff && (options.sample || options.show_secrets))
    return fail(Code::kUsage,
                "--diff compares with the files on the host and hides secrets: it cannot be "
                "combined with --sample or --show-secrets");
  if (options.sample) {
    CCTL_TRY(const auto spec,
             renderSample(*inventory, *manifest, target.index.value_or(0), options.version));
    printSpec(context, spec, options.show_secrets);
    return 0;
  }
  CCTL_TRY(const auto rendered, renderTarget(context, *manifest, target, options));
  if (options.show_secrets) {
    CCTL_TRY(ops::Operation * operation, context.operation());
    ops::recordInAuditIfInUse(*operation, "render", "showed the secrets of " + target.text());
  }
  if (diff)
    printDifferences(context, rendered);
  else
    printSpec(context, rendered.front().fresh, options.show_secrets);
  const Difference edits = ops::differenceOf(rendered.front().running, rendered.front().fresh);
  if (!diff && options.version.empty() && !edits.empty())
    context.progress().warning(
        target.text(),
        fmt::format(
            "the live values differ from these ({}); 'clusterctl render {} --diff' shows both",
            fmt::join(edits.reasons, "; "), target.text()));
  return 0;
}

Run defineRender(CLI::App& app) {
  auto options = std::make_shared<RenderOptions>();
  app.add_option("TARGET", options->target, "SERVICE or SERVICE/INDEX")->required();
  app.add_option("--version", options->version, "As this version (default: the one that runs)");
  app.add_flag("--sample", options->sample, "Contact nothing: with made-up ports and addresses");
  app.add_flag("--manifest", options->manifest, "Print the manifest with its overrides merged");
  app.add_flag("--show-secrets", options->show_secrets, "Do not hide what `secrets` names");
  return [options](Context& context) {
    return forEachProcess(context, *options, &RenderOptions::target, runRender);
  };
}

}  // namespace

std::vector<Command> inventoryCommands() {
  return {
      {"init", "Write an inventory for an application, or a sample", "Inventory", defineInit, {}},
      {"import",
       "Write manifests for the services of a Compose file",
       "Inventory",
       defineImport,
       {}},
      {"validate",
       "Check every file of the inventory; contact nothing",
       "Inventory",
       defineValidate,
       {}},
      {"schema", "Print a JSON Schema for editors", "Inventory", defineSchema, {}},
      looking({"hosts", "List the hosts", "Inventory", defineHosts, {}}),
      {"render", "Show the generated config of an instance", "Inventory", defineRender, {}},
  };
}

}  // namespace cctl::cli
