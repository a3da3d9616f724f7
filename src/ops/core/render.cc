#include "ops/core/render.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "model/config/defaults.h"
#include "model/config/limits.h"
#include "model/config/spec.h"
#include "model/core/host_paths.h"
#include "model/core/secrets.h"
#include "model/place/placement.h"
#include "model/render/links.h"
#include "model/render/repository.h"
#include "model/render/secret_uses.h"
#include "ops/core/certificate_dates.h"
#include "ops/core/difference.h"
#include "ops/core/links.h"
#include "protocol/containers.h"
#include "protocol/frame.h"
#include "protocol/links.h"
#include "registry/acceptor.h"

namespace cctl::ops {
namespace {

static_assert(kMaxPayloadBytes < protocol::kMaxJsonPayload);
static_assert(kMaxEndpointBytes < protocol::kMaxJsonPayload);
static_assert(kMaxPackedEndpointBytes == registry::kMostValue);

protocol::RestartWhen encodePolicy(RestartPolicy policy) {
  switch (policy) {
    case RestartPolicy::kAlways:
      return protocol::RestartWhen::kAlways;
    case RestartPolicy::kOnFailure:
      return protocol::RestartWhen::kOnFailure;
    case RestartPolicy::kNever:
      break;
  }
  return protocol::RestartWhen::kNever;
}

protocol::Probe encodeProbe(const Probe& probe, const std::vector<std::string>& exec) {
  if (const auto* tcp = std::get_if<TcpProbe>(&probe))
    return {protocol::ProbeKind::kTcp, tcp->port, "", {}};
  if (const auto* http = std::get_if<HttpProbe>(&probe))
    return {protocol::ProbeKind::kHttp, http->port, http->path, {}, http->host, http->statuses};
  if (const auto* grpc = std::get_if<GrpcProbe>(&probe))
    return {protocol::ProbeKind::kGrpc, grpc->port, grpc->service, {}};
  if (std::holds_alternative<ExecProbe>(probe)) return {protocol::ProbeKind::kExec, "", "", exec};
  if (std::holds_alternative<NotifyProbe>(probe)) return {protocol::ProbeKind::kNotify, "", "", {}};
  return {};
}

// The name of the user behind GenerationSpec::user.
std::string resolveUser(const HostConnection& host, const std::string& user) {
  if (!user.empty()) return user;
  return host.hello.default_user.empty() ? host.hello.user : host.hello.default_user;
}

void encodeManifest(const Inventory& inventory, const Manifest& manifest,
                    protocol::GenerationSpec& spec) {
  for (const Port& port : manifest.ports)
    if (port.socket) spec.sockets.push_back(port.name);
  for (const Port& port : manifest.ports)
    if (port.udp) spec.udp_ports.push_back(port.name);
  for (const Port& port : manifest.ports)
    if (isGuardedPort(manifest, port)) spec.internal_ports.push_back(port.name);
  spec.start_timeout = manifest.health.start_timeout;
  spec.may_start_late = manifest.health.may_start_late;
  for (const ServiceLink& link : manifest.links)
    if (link.waits_once) spec.links_waiting_once.push_back(link.name);
  for (const auto& [needed, action] : manifest.default_on_change)
    if (action != OnChange::kReload) spec.read_at_start.push_back(needed.str());
  const Restart& restart = manifest.restart;
  spec.restart = {encodePolicy(restart.policy), restart.backoff_first, restart.backoff_most,
                  restart.limit_count, restart.limit_window};
  spec.restart.unlimited = restart.unlimited;
  spec.restart.retries_slowly = restart.retries_slowly;
  if (restart.memory) {
    spec.restart.memory_above = restart.memory->above;
    spec.restart.memory_for = restart.memory->duration;
  }
  spec.stop_main_only = manifest.stop.main_only;
  spec.stop_signal = manifest.stop.signal;
  spec.stop_grace = manifest.stop.grace;
  spec.saving_grace = manifest.stop.saving_grace;
  spec.limit_nofile = manifest.limits.nofile;
  spec.limit_nproc = manifest.limits.nproc;
  spec.limit_core = manifest.limits.core;
  spec.limit_memlock = manifest.limits.memlock;
  spec.limit_stack = manifest.limits.stack;
  spec.scheduling = manifest.limits.scheduling;
  spec.umask = manifest.umask;
  spec.boot_waits = manifest.boot_waits;
  spec.limit_memory = manifest.limits.memory;
  spec.limit_cpu = manifest.limits.cpu;
  spec.log_max_size = manifest.logs.max_size;
  spec.log_keep = manifest.logs.keep;
  spec.log_mode = manifest.logs.mode;
  if (const auto& schedule = manifest.schedule)
    spec.schedule = protocol::JobSchedule{schedule->cron, schedule->timezone, schedule->timeout};
  if (manifest.schedule) spec.job_retries = manifest.schedule->retries;
  spec.shared = manifest.shared;
  spec.no_release = !manifest.has_release;
  spec.stateful = manifest.stateful;
  spec.overlaps = manifest.overlaps();
  spec.data_of = manifest.data_of.str();
  spec.primary_probe = manifest.primary_probe;
  spec.capabilities = manifest.capabilities;
  spec.confined = !manifest.team.empty();
  spec.container = manifest.container;
  if (const ServiceName application = inventory.accountOwnerOf(manifest);
      manifest.container && application != manifest.service)
    spec.application = application.str();
}

// Under a rootless shim, a service without `user` has no account of its own, and so no defaults.
void encodeSandbox(const Manifest& manifest, protocol::GenerationSpec& spec) {
  spec.has_home = hasOwnHome(manifest) && !spec.user.empty();
  if (spec.has_home || !hasDefaultSandbox(manifest)) spec.sandbox = sandboxOf(manifest);
  spec.openings = manifest.openings;
}

std::vector<protocol::SecretCertificate> certificatesIn(const SecretValues& secrets) {
  std::vector<protocol::SecretCertificate> found;
  for (const auto& [name, value] : secrets)
    if (value.contains("-----BEGIN CERTIFICATE-----"))
      if (const auto validity = validityOfCertificate(value))
        found.push_back({name, validity->not_before, validity->not_after});
  return found;
}

// With an account of its own, the program must still be able to bind the ports that its manifest declares.
void allowLowPorts(const Manifest& manifest, protocol::GenerationSpec& spec) {
  constexpr uint16_t kFirstUnprivileged = 1024;
  const auto binds_low_port = [](const Port& port) {
    return !port.socket && port.fixed && *port.fixed < kFirstUnprivileged;
  };
  if (!(manifest.has_default_user || spec.has_home) || spec.user.empty() ||
      std::ranges::none_of(manifest.ports, binds_low_port))
    return;
  std::set<std::string> all(spec.capabilities.begin(), spec.capabilities.end());
  all.insert("net_bind_service");
  spec.capabilities.assign(all.begin(), all.end());
}

void encodeCommands(const Manifest& manifest, const Rendered& rendered,
                    protocol::GenerationSpec& spec) {
  const auto timed = [](const std::optional<HookCommand>& command,
                        const std::vector<std::string>& argv) {
    return command ? std::optional(protocol::TimedCommand{argv, command->timeout}) : std::nullopt;
  };
  const auto& health = manifest.health;
  spec.ready = encodeProbe(health.ready, rendered.ready_exec);
  spec.ready.timeout = health.ready_timeout;
  spec.ready.interval = health.ready_interval;
  spec.ready.repeats_by_default = health.repeats_by_default;
  spec.ready.awaits_listener = health.awaits_listener;
  if (const auto& live = health.live) {
    spec.live = {.probe = encodeProbe(live->probe, rendered.live_exec),
                 .interval = live->interval,
                 .failures = live->failures,
                 .is_patient = !live->timeout};
    if (live->timeout) spec.live->timeout = *live->timeout;
  }
  spec.workdir = rendered.workdir;
  spec.pre_start = timed(manifest.hooks.pre_start, rendered.pre_start);
  spec.pre_stop = timed(manifest.hooks.pre_stop, rendered.pre_stop);
  spec.check = timed(manifest.check, rendered.check);
  if (!manifest.reload) return;
  spec.reload = timed(manifest.reload->command, rendered.reload);
  spec.reload_signal = manifest.reload->signal.value_or(0);
}

protocol::BackupSpec encodeBackupSettings(const BackupSettings& backup, const Rendered& rendered) {
  return {.cron = backup.schedule.cron,
          .time_zone = backup.schedule.timezone,
          .timeout = backup.schedule.timeout.value_or(std::chrono::hours(12)),
          .keep_days = backup.keep_days,
          .dump = rendered.dump,
          .load = rendered.load,
          .volume = backup.volume,
          .max_stop = backup.stopsInstance() ? backup.max_stop : Millis(0),
          .skips_checks = !backup.checks,
          .check_cron = backup.check_cron,
          .verify_cron = backup.verify_cron,
          .is_built_in = !backup.database.empty(),
          .omit = backup.omit};
}

Result<protocol::BackupSpec> encodeBackup(const GenerationRequestInput& input,
                                          const Rendered& rendered) {
  const BackupSettings& backup = *input.manifest->backup;
  protocol::BackupSpec spec = encodeBackupSettings(backup, rendered);
  if (backup.stopsInstance()) spec.min_serving = input.manifest->upgrade.min_serving;
  CCTL_TRY(spec.repository,
           renderRepository(backup.repository, input.inventory->cluster,
                            repositoryOwner(*input.manifest, input.id), input.context->secrets));
  spec.digest =
      sha256Hex(dumpJson(Json::array({spec.repository.url, spec.repository.env,
                                      input.manifest->source.find("backup")->canonical()})));
  return spec;
}

std::map<std::string, uint16_t> portNumbers(const std::map<std::string, int>& ports) {
  std::map<std::string, uint16_t> numbers;
  for (const auto& [name, number] : ports) numbers[name] = static_cast<uint16_t>(number);
  return numbers;
}

Result<void> checkGenerationSize(const protocol::GenerationSpec& spec) {
  const size_t size = dumpJson(protocol::encode(spec)).size();
  if (size <= kMaxPayloadBytes) return {};
  return fail(Code::kBadInput,
              "{}/{}: the rendered config files, arguments and variables take {} bytes as JSON, "
              "and the limit is {}; move large files into the release",
              spec.service, spec.index, size, kMaxPayloadBytes);
}

// A diff must hide a secret that only the running generation contains, even if it became a secret
// after that generation was written.
void addSecretsOfRunning(const GenerationRequestInput& input, const HostName& host,
                         const protocol::GenerationSpec& running, protocol::GenerationSpec& fresh) {
  std::vector<std::string_view> texts(running.argv.begin(), running.argv.end());
  for (const auto& [name, value] : running.env) texts.emplace_back(value);
  for (const protocol::ConfigFile& file : running.config) texts.emplace_back(file.content);
  for (std::string& value :
       secretsFoundIn(texts, secretVariableValues(*input.inventory, *input.manifest, host)))
    if (std::find(fresh.secrets.begin(), fresh.secrets.end(), value) == fresh.secrets.end())
      fresh.secrets.push_back(std::move(value));
}

}  // namespace

std::string accountOn(const HostConnection& host, const Inventory& inventory,
                      const Manifest& manifest) {
  return manifest.has_default_user && host.hello.uid != 0 ? "" : inventory.userOf(manifest);
}

Result<EndpointsByService> endpointsFor(registry::Registers& registers, const Manifest& manifest) {
  EndpointsByService all;
  CCTL_TRY(auto lists,
           readEndpointsOf(registers, {manifest.depends_on.begin(), manifest.depends_on.end()}));
  for (auto& [service, list] : lists) {
    std::erase_if(list.endpoints,
                  [](const Endpoint& one) { return one.state == EndpointState::kDraining; });
    all[service] = std::move(list.endpoints);
  }
  return all;
}

std::vector<ServiceName> addComingPorts(const Inventory& inventory, EndpointsByService& endpoints) {
  std::vector<ServiceName> coming;
  for (auto& [service, list] : endpoints) {
    const Manifest* manifest = inventory.findService(service);
    if (manifest == nullptr) continue;
    bool any = false;
    for (Endpoint& endpoint : list)
      for (const Port& port : manifest->ports)
        any = endpoint.ports.try_emplace(port.name, port.fixed.value_or(0)).second || any;
    if (any) coming.push_back(service);
  }
  return coming;
}

std::vector<std::string> needsOf(const EndpointsByService& endpoints) {
  std::vector<std::string> needs;
  for (const auto& [service, list] : endpoints) {
    if (list.empty()) needs.push_back(service.str());
    for (const Endpoint& endpoint : list) {
      std::string text = fmt::format("{} {}", service, endpoint.address);
      for (const auto& [name, number] : endpoint.ports) text += fmt::format(" {}={}", name, number);
      needs.push_back(std::move(text));
    }
  }
  return needs;
}

static Result<OneOffRendering> renderWithHooks(const HostConnection& host,
                                               const GenerationRequestInput& input,
                                               DeployHooks hooks) {
  RenderInput render;
  render.inventory = input.inventory;
  render.manifest = input.manifest;
  render.host = host.name;
  render.host_address = host.published_address;
  render.root = host.root;
  render.index = input.id.index;
  render.version = input.version;
  render.generation = static_cast<uint64_t>(input.generation);
  render.ports = portNumbers(input.ports);
  render.endpoints = *input.endpoints;
  render.facts = input.facts;
  render.deploy_hooks = hooks;
  if (input.context != nullptr) {
    render.secrets = input.context->secrets;
    render.peers = input.context->peers;
    render.members = input.context->members;
    if (const VariableSet* deployed = variablesOf(input.context->variables, host.name)) {
      render.facts = deployed->facts;
      render.hidden = deployed->hidden;
    }
  }
  if (input.members != nullptr) render.members = *input.members;
  if (input.peers != nullptr) {
    render.peers = *input.peers;
    if (Json facts = Json::parse(render.facts, nullptr, false); facts.is_object()) {
      facts.erase("peers");
      render.facts = dumpJson(facts);
    }
  }
  CCTL_TRY(auto links, linksFor(host, {*input.inventory, *input.manifest, *input.endpoints,
                                       input.facts, input.known_links}));
  for (const protocol::Link& link : links)
    render.link_ports[link.name] = static_cast<uint16_t>(link.programPort());
  CCTL_TRY(Rendered rendered, renderInstance(render));
  protocol::GenerationSpec spec;
  spec.service = input.id.service.str();
  spec.index = input.id.index;
  spec.generation = input.generation;
  spec.version = input.version.str();
  spec.release_digest = input.release_digest;
  spec.spec_digest = specDigest(*input.inventory, *input.manifest, input.version);
  spec.argv = std::move(rendered.argv);
  spec.env = std::move(rendered.env);
  spec.secrets = std::move(rendered.secrets);
  spec.facts = std::move(rendered.facts);
  spec.needs = needsOf(*input.endpoints);
  // A member's address counts whether or not it is published.
  for (const auto& [service, members] : render.members)
    for (const PeerInstance& one : members.instances)
      spec.needs.push_back(fmt::format("{} {}", service, one.address));
  spec.ports = input.ports;
  for (RenderedFile& file : rendered.files)
    spec.config.push_back({file.path, fmt::format("{:04o}", file.mode), std::move(file.content)});
  spec.user = accountOn(host, *input.inventory, *input.manifest);
  encodeManifest(*input.inventory, *input.manifest, spec);
  encodeCommands(*input.manifest, rendered, spec);
  for (const ServiceLink& link : input.manifest->links)
    if (!link.prefer.empty())
      spec.link_zones[link.name] = labelOf(*input.inventory, host.name, link.prefer);
  encodeSandbox(*input.manifest, spec);
  allowLowPorts(*input.manifest, spec);
  if (input.manifest->hasPrivateNetwork() && !spec.ports.empty())
    spec.container->address = host.published_address;
  const SecretValues used_secrets = secretsInFacts(spec.facts);
  spec.private_files = !used_secrets.empty();
  if (!isBuiltIn(input.manifest->service)) spec.certificates = certificatesIn(used_secrets);
  if (input.manifest->backup && input.context != nullptr) {
    CCTL_TRY(spec.backup, encodeBackup(input, rendered));
  } else if (input.known_backup != nullptr && input.manifest->backup &&
             input.manifest->backup->database.empty()) {
    spec.backup = *input.known_backup;
    spec.backup->dump = rendered.dump;
    spec.backup->load = rendered.load;
  }
  storeLinks(std::move(links), spec);
  CCTL_CHECK(checkGenerationSize(spec));
  return OneOffRendering{std::move(spec), std::move(rendered.pre_deploy),
                         std::move(rendered.post_deploy)};
}

Result<protocol::GenerationSpec> renderGeneration(const HostConnection& host,
                                                  const GenerationRequestInput& input) {
  CCTL_TRY(OneOffRendering rendering, renderWithHooks(host, input, DeployHooks::kSkip));
  return std::move(rendering.spec);
}

Result<OneOffRendering> renderOneOff(const HostConnection& host, GenerationRequestInput input,
                                     DeployHooks hooks) {
  const std::map<std::string, int> known = std::exchange(input.ports, {});
  int spare = input.inventory->ports.last;
  for (const Port& port : input.manifest->ports) {
    const auto found = known.find(port.name);
    input.ports[port.name] = port.fixed             ? *port.fixed
                             : found != known.end() ? found->second
                                                    : spare--;
  }
  // The shim replaces the generation's paths with the run's own.
  CCTL_TRY(OneOffRendering rendering, renderWithHooks(host, input, hooks));
  rendering.spec.backup.reset();
  return rendering;
}

// The characters of a generation's files, arguments and variables that no removed line can have.
static std::string visibleTextOf(const protocol::GenerationSpec& spec) {
  std::string text;
  for (const protocol::ConfigFile& file : spec.config) text += file.content;
  for (const std::string& word : spec.argv) text += word;
  for (const auto& [name, value] : spec.env) text += value;
  std::erase_if(text, [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; });
  return text;
}

Result<protocol::GenerationSpec> renderBeside(const HostConnection& host,
                                              GenerationRequestInput input,
                                              const protocol::GenerationSpec& running) {
  const auto texts_of = [](auto& one) {
    return std::tie(one.config, one.argv, one.env, one.pre_start, one.check, one.reload);
  };
  const auto has_running_texts = [&](const protocol::GenerationSpec& one) {
    return texts_of(one) == texts_of(running);
  };
  CCTL_TRY(protocol::GenerationSpec fresh, renderGeneration(host, input));
  if (has_running_texts(fresh) || running.version != fresh.version ||
      input.manifest->defaults <= Defaults::kOf0_12 ||
      visibleTextOf(fresh) != visibleTextOf(running))
    return fresh;
  Manifest as_before = *input.manifest;
  as_before.defaults = Defaults::kOf0_12;
  input.manifest = &as_before;
  if (const auto older = renderGeneration(host, input); older && has_running_texts(*older))
    texts_of(fresh) = texts_of(running);
  return fresh;
}

Result<protocol::GenerationSpec> renderToday(const HostConnection& host,
                                             GenerationRequestInput input,
                                             const protocol::GenerationSpec& running) {
  input.generation = running.generation;
  input.known_links = &running.links;
  input.ports.clear();
  for (const Port& port : input.manifest->ports) {
    // One that is new, or was fixed and is of the pool now, has no number before the start: 0.
    const auto found = running.ports.find(port.name);
    const bool stays = found != running.ports.end() &&
                       input.inventory->ports.contains(static_cast<uint16_t>(found->second));
    input.ports[port.name] = port.fixed.value_or(static_cast<uint16_t>(stays ? found->second : 0));
  }
  // Every plan passes here for each new instance and each new version, before anything changes.
  if (running.version != input.version.str())
    if (const auto problem = checkEndpointSize(*input.inventory, *input.manifest, input.version,
                                               host.published_address))
      return fail(toError({*problem}));
  CCTL_TRY(protocol::GenerationSpec fresh, renderBeside(host, input, running));
  addSecretsOfRunning(input, host.name, running, fresh);
  // Naming the user that it has changes nothing.
  if (!running.service.empty() && !running.container && !fresh.container &&
      resolveUser(host, running.user) == resolveUser(host, fresh.user))
    fresh.user = running.user;
  return fresh;
}

Result<protocol::GenerationSpec> renderFirst(const HostConnection& host,
                                             GenerationRequestInput input) {
  protocol::GenerationSpec nothing;
  nothing.generation = 1;
  return renderToday(host, std::move(input), nothing);
}

Result<Difference> compareWithToday(const HostConnection& host, const GenerationRequestInput& input,
                                    const protocol::GenerationSpec& running) {
  CCTL_TRY(const protocol::GenerationSpec fresh, renderToday(host, input, running));
  Difference found = differenceOf(running, fresh);
  for (const ConfigFile& file : input.manifest->config)
    if (!file.reloads && std::ranges::count(found.files, file.path, &FileDifference::path) > 0)
      found.takes = Takes::kNewProcess;
  return found;
}

}  // namespace cctl::ops
