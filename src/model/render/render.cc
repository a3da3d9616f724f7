#include "model/render/render.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/digest.h"
#include "base/json.h"
#include "model/config/limits.h"
#include "model/core/host_paths.h"
#include "model/core/secrets.h"
#include "model/core/tmp_dir_path.h"
#include "model/place/rules.h"
#include "model/render/links.h"
#include "model/render/secret_uses.h"
#include "model/render/template_tags.h"

namespace cctl {
namespace {

using Object = TemplateValue::Object;
using List = TemplateValue::List;

// From the least to the most special.
std::vector<const Vars*> layersOfVars(const Inventory& inventory, const Manifest& manifest,
                                      const HostName& name) {
  std::vector<const Vars*> layers = varsOfHost(inventory, name);
  layers.insert(layers.begin(), &inventory.vars);
  layers.push_back(&manifest.vars);
  return layers;
}

using VarNodes = std::map<std::string, const Node*>;

// Those of all instances on the host, before `vars_for`.
VarNodes sharedVars(const RenderInput& input) {
  VarNodes vars;
  for (const Vars* layer : layersOfVars(*input.inventory, *input.manifest, input.host))
    for (const auto& [name, node] : *layer)
      if (layer == &input.manifest->vars || input.inventory->showsVariable(*input.manifest, name))
        vars[name] = &node;
  return vars;
}

VarNodes withSelectedVars(VarNodes vars, const RenderInput& input) {
  for (const SelectedVars& entry : input.manifest->vars_for)
    if (entry.selects(input.host, input.index))
      for (const auto& [name, node] : entry.vars) vars[name] = &node;
  return vars;
}

Object varsObject(const VarNodes& nodes) {
  Object vars;
  for (const auto& [name, node] : nodes) vars[name] = templateValueOf(*node);
  return vars;
}

const std::map<std::string, Template>& templatesOf(const RenderInput& input) {
  return input.templates != nullptr ? *input.templates : input.inventory->templates;
}

TemplateUses usesOf(const RenderInput& input, const TemplateContext& scope) {
  TemplateUses uses;
  for (const TemplateText& text :
       templateTexts(*input.manifest, templatesOf(input), input.deploy_hooks))
    addTemplateUses(text.text, scope, uses);
  return uses;
}

// The secret values that the host receives anyway. Any other would leak through this list.
std::vector<std::string> secretsOf(const RenderInput& input, const Rendered& rendered,
                                   const Json& facts) {
  std::vector<std::string> stored;
  addSecretValues(facts.at("vars"), stored);
  std::vector<std::string_view> texts(stored.begin(), stored.end());
  for (const auto* words :
       {&rendered.argv, &rendered.ready_exec, &rendered.live_exec, &rendered.pre_deploy,
        &rendered.post_deploy, &rendered.pre_start, &rendered.pre_stop, &rendered.check,
        &rendered.reload, &rendered.dump, &rendered.load})
    texts.insert(texts.end(), words->begin(), words->end());
  texts.emplace_back(rendered.workdir);
  for (const auto& [name, value] : rendered.env) texts.emplace_back(value);
  for (const RenderedFile& file : rendered.files) texts.emplace_back(file.content);
  std::vector<std::string> used =
      secretsFoundIn(texts, secretVariableValues(*input.inventory, *input.manifest, input.host));
  used.insert(used.end(), input.hidden.begin(), input.hidden.end());
  if (facts.contains("secret")) addSecretValues(facts.at("secret"), used);
  std::set<std::string> values(used.begin(), used.end());
  for (std::string& encoded : secretsFoundIn(texts, used)) values.insert(std::move(encoded));
  for (const auto& [name, location] : input.manifest->secrets)
    if (const auto found = rendered.env.find(name);
        found != rendered.env.end() && !found->second.empty())
      values.insert(found->second);
  return {values.begin(), values.end()};
}

// `value` holds only objects and texts.
Json hostFacts(const TemplateValue& value) {
  if (value.text() != nullptr) return *value.text();
  Json json = Json::object();
  if (const auto* object = value.object())
    for (const auto& [name, member] : *object) json[name] = hostFacts(member);
  return json;
}

// One that the host chooses at the start has none before.
std::string portText(uint16_t number) { return number == 0 ? "(auto)" : std::to_string(number); }

Object portsObject(const std::map<std::string, uint16_t>& ports) {
  Object object;
  for (const auto& [name, number] : ports) object[name] = portText(number);
  return object;
}

// The numbers on which the program listens.
std::map<std::string, uint16_t> programPorts(const RenderInput& input) {
  std::map<std::string, uint16_t> ports = input.ports;
  if (const auto& container = input.manifest->container)
    for (const auto& [name, inside] : container->inside_ports)
      ports[name] = static_cast<uint16_t>(inside);
  return ports;
}

Object hostObject(const RenderInput& input, const Host* host) {
  Object labels;
  if (host != nullptr)
    for (const auto& [name, value] : host->labels) labels[name] = value;
  std::string address = input.host_address;
  if (address.empty() && host != nullptr) address = host->knownAddress();
  return {{"name", input.host.str()}, {"address", address}, {"labels", std::move(labels)}};
}

List endpointList(const std::vector<Endpoint>& endpoints) {
  List list;
  for (const Endpoint& endpoint : endpoints) {
    list.push_back(Object{{"instance", endpoint.instance.text()},
                          {"index", std::to_string(endpoint.instance.index)},
                          {"host", endpoint.host.str()},
                          {"address", endpoint.address},
                          {"port", portsObject(endpoint.ports)},
                          {"version", endpoint.version.str()},
                          {"spread", endpoint.spread},
                          {"first", list.empty()},
                          {"last", list.size() + 1 == endpoints.size()}});
  }
  return list;
}

Object servicesObject(const RenderInput& input) {
  Object services;
  for (const ServiceName& name : input.manifest->depends_on) {
    const auto found = input.endpoints.find(name);
    services[name.str()] =
        endpointList(found == input.endpoints.end() ? std::vector<Endpoint>() : found->second);
  }
  return services;
}

Object linksObject(const RenderInput& input) {
  Object links;
  for (const auto& [name, port] : input.link_ports)
    links[name] =
        Object{{"host", input.manifest->hasPrivateNetwork() ? name : std::string(kLinkHost)},
               {"port", portText(port)}};
  return links;
}

// Sorted by index, so that the caller's order cannot change a rendering.
std::vector<PeerInstance> peersOf(const RenderInput& input, const Json& facts) {
  std::vector<PeerInstance> peers = input.peers;
  if (const auto stored = facts.find("peers"); stored != facts.end()) {
    peers.clear();
    for (const Json& peer : *stored)
      if (peer.is_array() && peer.size() == 3 && peer[0].is_number_integer() &&
          peer[1].is_string() && peer[2].is_string())
        peers.push_back(
            {peer[0].get<int>(), HostName(peer[1].get<std::string>()), peer[2].get<std::string>()});
  }
  std::sort(peers.begin(), peers.end(),
            [](const PeerInstance& a, const PeerInstance& b) { return a.index < b.index; });
  return peers;
}

Object membersObject(const RenderInput& input) {
  Object members;
  for (const auto& [service, list] : input.members)
    members[service.str()] = memberItems(service, list, {input.manifest->service, input.index});
  return members;
}

void addPaths(const RenderInput& input, Object& scope) {
  const std::string& service = input.manifest->service.str();
  scope["conf_dir"] = paths::confDir(input.root, service, input.index, input.generation);
  if (input.manifest->container) return;  // it sees no other directory of the host
  // The shared paths exist only in the linked copy of the release that a generation has.
  if (!input.manifest->shared.empty())
    scope["release_dir"] =
        paths::linkedReleaseDir(input.root, service, input.index, input.generation);
  else if (input.manifest->has_release)
    scope["release_dir"] = paths::releaseDir(input.root, service, input.version.str());
  scope["instance_dir"] = paths::instanceDir(input.root, service, input.index);
  scope["tmp_dir"] = paths::tmpDir(input.root, service, input.index, input.generation);
  scope["log_dir"] = paths::logDir(input.root, service, input.index);
  scope["data_dir"] = input.manifest->isGuest()
                          ? paths::dataDir(input.root, input.manifest->data_of.str(), 0)
                          : paths::dataDir(input.root, service, input.index);
}

std::string portVariable(std::string name) {
  for (char& c : name) {
    if (c == '-') c = '_';
    if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
  }
  return "PORT_" + name;
}

// What every process gets without asking (interface.md §4).
std::map<std::string, std::string> ownEnvironment(const RenderInput& input) {
  std::map<std::string, std::string> env;
  const InstanceId instance{input.manifest->service, input.index};
  env["CLUSTERCTL_SERVICE"] = instance.service.str();
  env["CLUSTERCTL_INSTANCE"] = instance.text();
  env["CLUSTERCTL_VERSION"] = input.version.str();
  env["CLUSTERCTL_HOST"] = input.host.str();
  env["CLUSTERCTL_NAMING"] = paths::namingSocket(input.root);
  const std::map<std::string, uint16_t> ports = programPorts(input);
  for (const auto& [name, number] : ports) env[portVariable(name)] = portText(number);
  if (ports.size() == 1) env["PORT"] = portText(ports.begin()->second);
  return env;
}

bool leavesRelease(const std::string& program) {
  return program.empty() ||
         (program[0] != '/' && ("/" + program + "/").find("/../") != std::string::npos);
}

class Renderer {
 public:
  explicit Renderer(const RenderInput& input) : input_(input), scope_(buildScope(input)) {}

  Result<Rendered> render() {
    const Manifest& manifest = *input_.manifest;
    Rendered rendered;
    rendered.argv = command(manifest.run);
    rendered.env = ownEnvironment(input_);
    for (const auto& [name, text] : manifest.env)
      rendered.env[name] = argument(text, name.size() + 1);
    rendered.ready_exec = probeCommand(manifest.health.ready);
    if (manifest.health.live) rendered.live_exec = probeCommand(manifest.health.live->probe);
    if (input_.deploy_hooks == DeployHooks::kInclude) {
      rendered.pre_deploy = hookCommand(manifest.hooks.pre_deploy);
      rendered.post_deploy = hookCommand(manifest.hooks.post_deploy);
    }
    rendered.pre_start = hookCommand(manifest.hooks.pre_start);
    rendered.pre_stop = hookCommand(manifest.hooks.pre_stop);
    rendered.check = hookCommand(manifest.check);
    if (manifest.reload) rendered.reload = hookCommand(manifest.reload->command);
    if (manifest.backup) {
      rendered.dump = command(manifest.backup->dump);
      rendered.load = command(manifest.backup->load);
    }
    if (manifest.workdir) rendered.workdir = workdir(*manifest.workdir);
    for (const ConfigFile& file : manifest.config) addFile(file, rendered.files);
    std::sort(rendered.files.begin(), rendered.files.end(),
              [](const RenderedFile& a, const RenderedFile& b) { return a.path < b.path; });
    if (!problems_.empty()) return fail(toError(problems_.sorted()));
    const TemplateUses uses = usesOf(input_, scope_);
    const Json stored = facts(uses);
    if (stored.contains("peers") && stored.at("peers").empty())
      return fail(Code::kBadInput, "{}/{}: cannot render `peers`: the placement is not known",
                  manifest.service, input_.index);
    rendered.facts = dumpJson(stored);
    rendered.secrets = secretsOf(input_, rendered, stored);
    return rendered;
  }

 private:
  Json facts(const TemplateUses& uses) const {
    const Object& scope = *scope_.object();
    Json stored = storeVariables(scope.at("vars"), uses);
    stored["host"] = hostFacts(scope.at("host"));
    std::set<std::string> secrets;
    for (const auto* named : {&input_.inventory->secrets, &input_.manifest->secrets})
      for (const auto& [name, where] : *named) secrets.insert(name);
    stored["secrets"] = secrets;
    for (const auto& [name, value] : *scope.at("secret").object())
      if (uses.reached.contains(&value)) stored["secret"][name] = *value.text();
    if (uses.reached.contains(&scope.at("peers"))) {
      stored["peers"] = Json::array();
      for (const PeerInstance& peer : peersOf(input_, Json::parse(input_.facts, nullptr, false)))
        stored["peers"].push_back(Json::array({peer.index, peer.host.str(), peer.address}));
    }
    return stored;
  }

  std::string renderText(const std::string& text, const Location& where) {
    return renderTemplate(text, where, scope_, problems_,
                          input_.manifest->defaults <= Defaults::kOf0_12 ? SectionLines::kAsUpTo0_12
                                                                         : SectionLines::kRemoved);
  }

  // An argument, or the value of an environment variable whose "NAME=" takes `prefix` bytes.
  std::string argument(const TemplateText& text, size_t prefix = 0) {
    std::string value = renderText(text.text, text.where);
    if (prefix + value.size() > kMaxArgumentBytes)
      problems_.add(text.where,
                    fmt::format("this value takes {} bytes, and Linux limits an argument or an "
                                "environment variable to {}",
                                prefix + value.size(), kMaxArgumentBytes),
                    "pass it in a config file");
    return value;
  }

  std::vector<std::string> command(const std::vector<TemplateText>& parts) {
    std::vector<std::string> argv;
    for (const TemplateText& part : parts) argv.push_back(argument(part));
    if (!argv.empty() && problems_.empty() && !input_.manifest->container && leavesRelease(argv[0]))
      problems_.add(parts[0].where, fmt::format("\"{}\" is not a program of the release", argv[0]),
                    "write it like bin/server, or in full from /");
    return argv;
  }

  std::vector<std::string> probeCommand(const Probe& probe) {
    const auto* exec = std::get_if<ExecProbe>(&probe);
    return exec != nullptr ? command(exec->argv) : std::vector<std::string>();
  }

  std::vector<std::string> hookCommand(const std::optional<HookCommand>& hook) {
    return hook ? command(hook->run) : std::vector<std::string>();
  }

  std::string workdir(const TemplateText& text) {
    std::string path = argument(text);
    if (problems_.empty() && !path.starts_with('/'))
      problems_.add(text.where, "workdir: the rendered path is not absolute",
                    "use release, data or an absolute path");
    return path;
  }

  void addFile(const ConfigFile& file, std::vector<RenderedFile>& files) {
    const auto& templates = templatesOf(input_);
    const auto found = templates.find(file.template_name);
    if (found == templates.end())
      return problems_.add(file.where,
                           fmt::format("there is no template \"{}\"", file.template_name),
                           "add it to templates/");
    const Template& source = found->second;
    files.push_back({file.path, file.mode,
                     file.verbatim ? source.text
                                   : renderText(source.text, source.where)});
  }

  const RenderInput& input_;
  TemplateContext scope_;
  Problems problems_;
};

Result<void> checkInput(const RenderInput& input) {
  for (const Port& port : input.manifest->ports)
    if (input.ports.count(port.name) == 0)
      return fail(Code::kBadInput, "{}/{}: port {} has no number yet", input.manifest->service,
                  input.index, port.name);
  if (input.root.empty() || input.root[0] != '/')
    return fail(Code::kBadInput, "root \"{}\" is not absolute", input.root);
  return {};
}

}  // namespace

std::vector<const Vars*> varsOfHost(const Inventory& inventory, const HostName& name) {
  const Host* host = inventory.findHost(name);
  if (host == nullptr) return {};
  std::vector<const Vars*> layers;
  for (const std::string& group : host->groups)
    if (const auto found = inventory.group_vars.find(group); found != inventory.group_vars.end())
      layers.push_back(&found->second);
  layers.push_back(&host->vars);
  return layers;
}

TemplateContext buildSharedScope(const RenderInput& input) {
  const Host* host = input.inventory->findHost(input.host);
  const InstanceId instance{input.manifest->service, input.index};
  Object scope{
      {"cluster", input.inventory->cluster},
      {"root", input.root},
      {"host", hostObject(input, host)},
      {"service", instance.service.str()},
      {"version", input.version.str()},
      {"instance", Object{{"name", instance.text()}, {"index", std::to_string(instance.index)}}},
      {"port", portsObject(programPorts(input))},
      {"vars", varsObject(sharedVars(input))},
      {"services", servicesObject(input)}};
  addPaths(input, scope);
  // `scale` changes the number of a service's instances without a new rendering.
  if (input.manifest->isJob())
    (*scope["instance"].object())["count"] =
        std::to_string(input.manifest->place.count.value_or(1));
  if (!input.link_ports.empty()) scope["connect"] = linksObject(input);
  const Json facts = Json::parse(input.facts, nullptr, false);
  if (facts.contains("host")) scope["host"] = restoreVariables(facts.at("host"), {});
  if (facts.contains("vars"))
    scope["vars"] = restoreVariables(facts.at("vars"), readFalseVars(facts));
  SecretValues secrets = secretsInFacts(input.facts);
  secrets.merge(secretsOnHost(input.secrets, input.host.str()));
  if (!input.manifest->team.empty())  // the others are those of `backups`
    std::erase_if(secrets, [&](const auto& one) {
      return !input.manifest->secret_sources.contains(one.first);
    });
  scope["secret"] = secretScope(secrets);
  scope["peers"] = memberItems(instance.service,
                               {peersOf(input, facts), fixedPortsOf(*input.manifest)}, instance);
  scope["members"] = membersObject(input);
  return scope;
}

TemplateContext buildScope(const RenderInput& input) {
  TemplateContext scope = buildSharedScope(input);
  if (Object* vars = scope.object()->at("vars").object())
    for (const auto& [name, node] : withSelectedVars({}, input))
      (*vars)[name] = templateValueOf(*node);
  return scope;
}

std::vector<TemplateText> templateTexts(const Manifest& manifest,
                                        const std::map<std::string, Template>& templates,
                                        DeployHooks deploy_hooks) {
  std::vector<TemplateText> texts;
  for (const auto* command : commandsOf(manifest, deploy_hooks))
    texts.insert(texts.end(), command->begin(), command->end());
  for (const auto& [name, text] : manifest.env) texts.push_back(text);
  if (manifest.workdir) texts.push_back(*manifest.workdir);
  for (const ConfigFile& file : manifest.config) {
    const auto found = templates.find(file.template_name);
    if (found != templates.end() && !file.verbatim)
      texts.push_back({found->second.text, found->second.where});
  }
  return texts;
}

static bool usesName(const Manifest& manifest, const std::map<std::string, Template>& templates,
                     std::string_view name) {
  for (const TemplateText& text : templateTexts(manifest, templates)) {
    Problems syntax;
    for (const Tag& tag : scanTags(text.text, {}, syntax))
      if (tag.kind != TagKind::kComment && tag.name == name) return true;
  }
  return false;
}

bool usesPeers(const Manifest& manifest, const std::map<std::string, Template>& templates) {
  return usesName(manifest, templates, "peers");
}

std::vector<ServiceName> membersUsedBy(const Manifest& manifest,
                                       const std::map<std::string, Template>& templates) {
  if (manifest.depends_on.empty()) return {};
  return namedAsMembers(manifest, templateTexts(manifest, templates));
}

std::vector<SectionVariable> sectionVariables(const RenderInput& input, VariableScope which) {
  const bool is_shared = which == VariableScope::kShared;
  const TemplateContext scope = is_shared ? buildSharedScope(input) : buildScope(input);
  const TemplateUses uses = usesOf(input, scope);
  const Object& vars = *scope.object()->at("vars").object();
  std::vector<SectionVariable> found;
  for (const auto& [name, node] :
       is_shared ? sharedVars(input) : withSelectedVars(sharedVars(input), input))
    addSectionVariables(*node, vars.at(name), name, uses, found);
  return found;
}

// Of every layer: one that is overridden is not to be seen either.
std::vector<std::string> secretVariableValues(const Inventory& inventory, const Manifest& manifest,
                                              const HostName& host) {
  std::vector<std::string> values;
  std::vector<const Vars*> layers = layersOfVars(inventory, manifest, host);
  const size_t first_own = layers.size() - 1;
  for (const SelectedVars& entry : manifest.vars_for) layers.push_back(&entry.vars);
  for (size_t i = 0; i < layers.size(); ++i)
    for (const auto& [name, node] : *layers[i])
      if ((inventory.secrets.contains(name) || manifest.secrets.contains(name)) &&
          (i >= first_own || inventory.showsVariable(manifest, name)))
        addSecretValues(node, values);
  std::sort(values.begin(), values.end());
  values.erase(std::unique(values.begin(), values.end()), values.end());
  return values;
}

std::vector<VariableSet> usedVariables(const Inventory& inventory, const Manifest& manifest) {
  std::map<std::vector<const Vars*>, std::set<HostName>> by_layers;
  for (const HostName& host : eligibleHosts(inventory, manifest)) {
    std::vector<const Vars*> layers = layersOfVars(inventory, manifest, host);
    std::erase_if(layers, [](const Vars* one) { return one->empty(); });
    by_layers[layers].insert(host);
  }
  RenderInput input = sampleInput(inventory, manifest);
  input.deploy_hooks = DeployHooks::kSkip;
  std::map<std::string, VariableSet> by_facts;
  bool uses_inventory = false;
  for (auto& [layers, hosts] : by_layers) {
    input.host = *hosts.begin();
    const TemplateContext scope = buildSharedScope(input);
    const Json stored = storeVariables(scope.object()->at("vars"), usesOf(input, scope));
    std::vector<std::string> hidden;
    for (const auto& [name, value] : stored.at("vars").items()) {
      uses_inventory |= !manifest.vars.contains(name);
      if (inventory.secrets.contains(name) || manifest.secrets.contains(name))
        addSecretValues(value, hidden);
    }
    const std::string facts = dumpJson(stored);
    by_facts.try_emplace(facts, VariableSet{{}, facts, hidden}).first->second.hosts.merge(hosts);
  }
  std::vector<VariableSet> all;
  for (auto& [facts, one] : by_facts)
    if (uses_inventory) all.push_back(std::move(one));
  return all;
}

const VariableSet* variablesOf(const std::vector<VariableSet>& all, const HostName& host) {
  for (const VariableSet& one : all)
    if (one.hosts.contains(host)) return &one;
  return nullptr;
}

Result<Rendered> renderInstance(const RenderInput& input) {
  CCTL_CHECK(checkInput(input));
  return Renderer(input).render();
}

std::string renderedDigest(const Rendered& rendered) {
  Json files = Json::array();
  for (const RenderedFile& file : rendered.files)
    files.push_back(Json::array({file.path, file.mode, sha256Hex(file.content)}));
  Json json{{"argv", rendered.argv},
            {"env", rendered.env},
            {"files", std::move(files)},
            {"ready_exec", rendered.ready_exec},
            {"live_exec", rendered.live_exec}};
  if (!rendered.workdir.empty()) json["workdir"] = rendered.workdir;
  if (!rendered.pre_start.empty()) json["pre_start"] = rendered.pre_start;
  return sha256Hex(dumpJson(json));
}

}  // namespace cctl
