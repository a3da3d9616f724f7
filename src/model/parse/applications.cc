#include "model/parse/applications.h"

#include "model/parse/merge.h"
#include "model/parse/schema.h"

namespace cctl {
namespace {

constexpr size_t kMostProcesses = 32;

std::string processName(const Node& manifest, const std::string& process) {
  const Node* application = manifest.find("service");
  return fmt::format("{}-{}", application != nullptr ? application->text() : "", process);
}

Node withoutDeployHooks(const Node& manifest) {
  const Node* hooks = manifest.find("hooks");
  if (hooks == nullptr || !hooks->isMap()) return manifest;
  Node::Map members = withoutKeys(manifest, {"hooks"}).members();
  if (Node rest = withoutKeys(*hooks, {"pre_deploy", "post_deploy"}); !rest.members().empty())
    members.push_back({"hooks", hooks->where(), std::move(rest)});
  return {manifest.where(), std::move(members)};
}

bool checkProcess(const Node::Member& process, Problems& problems) {
  const size_t before = problems.size();
  const std::string what = "processes." + printable(process.key);
  if (!process.value.isMap())
    problems.add(process.where, what + ": expected the keys of a manifest",
                 "write like {run: [bin/worker]}, or null to turn the process off");
  const auto refuse = [&](const Node& map, std::string_view key) {
    if (const Node* value = map.find(key))
      problems.add(value->where(), fmt::format("{}: a process cannot set `{}`", what, key),
                   "set it only for the whole application");
  };
  for (const char* key : {"service", "processes", "release", "image", "build"})
    refuse(process.value, key);
  if (const Node* hooks = process.value.find("hooks"))
    for (const char* key : {"pre_deploy", "post_deploy"}) refuse(*hooks, key);
  return problems.size() == before;
}

}  // namespace

bool isTurnedOff(const Node::Member& member) {
  return member.value.isNull() && member.value.where() != member.where;
}

std::vector<Node> expandProcesses(const Node& manifest, Problems& problems) {
  const Node& processes = *manifest.find("processes");
  const Node* name = manifest.find("service");
  if (name == nullptr) {
    problems.add(manifest.where(), "`service` is missing", "add `service: my-application`");
    return {};
  }
  if (!readParsed(*name, "service", parseServiceName, problems)) return {};
  if (processes.members().empty() || processes.members().size() > kMostProcesses) {
    problems.add(processes.where(),
                 fmt::format("processes: expected a map of 1 to {} processes", kMostProcesses),
                 "write like {web: {run: [bin/server]}, worker: {run: [bin/worker]}}");
    return {};
  }
  const Node shared = withoutKeys(manifest, {"processes"});
  std::vector<Node> manifests;
  for (const Node::Member& process : processes.members()) {
    if (isTurnedOff(process) || !checkProcess(process, problems)) continue;
    Node::Map keys = process.value.members();
    keys.push_back({"service", process.where,
                    Node(process.where, Node::Scalar{processName(manifest, process.key)})});
    const Node merged = mergeManifest(manifests.empty() ? shared : withoutDeployHooks(shared),
                                      Node(process.where, std::move(keys)));
    // A missing key is reported at the process, unless an environment has added that.
    const bool is_own = process.where.file == manifest.where().file;
    manifests.emplace_back(is_own ? process.where : manifest.where(), merged.members());
  }
  return manifests;
}

std::optional<Node> overridesOfProcess(const Node& manifest, const Node::Member& overrides) {
  const Node* processes = manifest.find("processes");
  if (processes == nullptr) return std::nullopt;
  for (const Node::Member& process : processes->members()) {
    if (processName(manifest, process.key) != overrides.key) continue;
    const Location& where = overrides.where;
    return Node(where, Node::Map{{"processes", where,
                                  Node(where, Node::Map{{process.key, where, overrides.value}})}});
  }
  return std::nullopt;
}

}  // namespace cctl
