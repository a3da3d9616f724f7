#include "model/compose/document.h"

#include <algorithm>

#include <memory>
#include "base/split.h"
#include "model/compose/nodes.h"
#include "model/compose/passwords.h"
#include "model/parse/schema.h"

namespace cctl::compose {
namespace {

constexpr int kDeepestReference = 16;
constexpr int kMostDocuments = 1'000;

EnvironmentLookup withFallback(const EnvironmentLookup& first, const SecretValues& values) {
  return [first, own = std::make_shared<SecretValues>(values)](const std::string& name) {
    std::optional<std::string> value = first(name);
    if (!value && own->contains(name)) value = own->at(name);
    return value;
  };
}

EnvironmentLookup withoutMarks(const EnvironmentLookup& marked) {
  return [marked](const std::string& name) { return FileScope{"", marked}.variables(name); };
}

// Whether a reference can take the place of the value below these keys.
bool canBeHidden(const Words& keys) {
  if (keys.size() < 3) return false;
  if (keys[0] != "services") return isOneOf(keys[0], "configs secrets") && keys[2] == "content";
  return isOneOf(keys[2], "environment command entrypoint") ||
         (keys[2] == "build" && keys.size() > 3 && keys[3] == "args") ||
         (keys[2] == "healthcheck" && keys.back() == "test");
}

std::string withLineFeeds(std::string_view text) {
  std::string lines = plainLines(text);
  if (!containsAny(lines, "\n")) std::ranges::replace(lines, '\r', '\n');
  return lines;
}

// Any other name may be the part of a password after a '$'.
void noteUnset(const std::set<std::string>& names, const Location& where, Problems& notes) {
  for (const std::string& name : names) {
    const bool is_shown = name.find_first_of("abcdefghijklmnopqrstuvwxyz") == std::string::npos;
    notes.add(where, fmt::format("{} is not set, and counts as empty",
                                 is_shown ? name : "the variable after a '$'"));
  }
}

// ["A=1", "B"] becomes {A: "1", B: null}.
Node listAsMap(const Node& list, Problems& problems) {
  if (!list.isSequence()) return list;
  Node map(list.where(), Node::Map());
  for (const Node& item : list.items()) {
    const std::string text = plainText(item.text());
    const size_t equals = text.find('=');
    if (!item.isScalar() || item.isNull())
      problems.add(item.where(), "expected NAME or NAME=VALUE", "quote an item that has \": \"");
    else if (!text.empty())
      setMember(map, text.substr(0, equals),
                equals == std::string::npos
                    ? Node(item.where(), Node::Scalar())
                    : Node(item.where(), Node::Scalar{markedFrom(item.text(), equals + 1), true}));
  }
  return map;
}

Node inLongForm(const Node& service, Problems& problems) {
  if (!service.isMap()) return service;
  Node::Map members = service.members();
  for (auto& [key, where, value] : members) {
    if (value.isNull()) continue;
    if (isOneOf(key, "environment depends_on networks sysctls")) value = listAsMap(value, problems);
    if (isOneOf(key, "env_file tmpfs")) value = Node(value.where(), oneOrMore(value));
    if (isOneOf(key, "build extends") && value.isScalar())
      value = mapNode(value.where(), {{key == "build" ? "context" : "service", value.text()}});
    if (const Node* arguments = key == "build" ? value.find("args") : nullptr)
      setMember(value, "args", listAsMap(*arguments, problems));
  }
  return {service.where(), std::move(members)};
}

class DocumentLoader {
 public:
  DocumentLoader(const Machine& machine, Project& project, Problems& problems)
      : machine_(machine), project_(project), problems_(problems) {}

  Document load(const Sources& sources) {
    const Words files = sources.files.empty() ? defaultFiles(sources) : sources.files;
    if (files.empty()) {
      problems_.add({"compose.yaml"}, "no such file", "name the Compose file to import");
      return {};
    }
    if (const std::string other = overrideOf(files[0]); files.size() == 1 && !other.empty())
      project_.notes.add({other}, "not read", "to merge it, name it after the first file");
    document_.main = scopeIn(parentPath(files[0]), sources.env_files, machine_.environment);
    nameProject(files);
    document_.root = loadMerged(files, document_.main, {}, 0);
    return std::move(document_);
  }

 private:
  bool isFile(const std::string& path) const {
    return machine_.survey(path).kind == LocalPath::Kind::kFile;
  }

  std::string overrideOf(const std::string& file) const {
    for (const char* ending : {".override.yaml", ".override.yml"})
      if (std::string other = file.substr(0, file.rfind('.')) + ending; isFile(other)) return other;
    return "";
  }

  Words defaultFiles(const Sources& sources) {
    if (const auto listed =
            scopeIn(".", sources.env_files, machine_.environment).variables("COMPOSE_FILE")) {
      const std::vector<std::string_view> files = splitAt(*listed, ":");
      return {files.begin(), files.end()};
    }
    for (const char* file :
         {"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"})
      if (isFile(file))
        return overrideOf(file).empty() ? Words{file} : Words{file, overrideOf(file)};
    return {};
  }

  // The files may use the name as a variable, so it is read first.
  void nameProject(const Words& files) {
    FileScope& scope = document_.main;
    project_.directory = joinPath(machine_.working_dir, scope.directory);
    std::string name = baseName(project_.directory);
    for (const std::string& file : files)
      if (const Node root = parse(file, {}); !memberOf(root, "name").text().empty())
        name = substitute(memberOf(root, "name"), scope).text();
    name = scope.variables("COMPOSE_PROJECT_NAME").value_or(name);
    std::erase_if(name, [](char c) { return !isLetterOrDigit(c) && c != '_' && c != '-'; });
    project_.cluster_name = project_.name = plainName(name);
    scope.marked = withFallback(scope.marked, {{"COMPOSE_PROJECT_NAME", project_.name}});
  }

  void reportFile(const std::string& file, const Location& named_at, std::string message) {
    if (named_at.file.empty() && message.starts_with(file + ": "))
      message.erase(0, file.size() + 2);
    problems_.add(named_at.file.empty() ? Location{file} : named_at, printable(message, 400));
  }

  FileScope scopeIn(const std::string& directory, Words env_files, const EnvironmentLookup& outer) {
    if (const std::string usual = joinPath(directory, ".env"); env_files.empty() && isFile(usual))
      env_files = {usual};
    SecretValues values;
    for (const std::string& file : env_files) {
      if (project_.budget.isSpent()) break;
      const auto added = machine_.files.read(file).and_then([&](const std::string& text) {
        return addEnvFile(file, text, outer, values, project_.notes);
      });
      if (!added) reportFile(file, {}, added.error().message);
      for (const auto& [name, value] : values)
        project_.budget.spend(value.size(), {file}, problems_);
    }
    project_.variables.insert(values.begin(), values.end());
    return {directory, [lookup = withFallback(outer, values),
                        &used = project_.variables](const std::string& name) {
              std::optional<std::string> value = lookup(name);
              if (value && isPassword(name, plainText(*value))) value = withOrigin(name, *value);
              if (value) used[name] = *value;
              return value;
            }};
  }

  Node parse(const std::string& file, const Location& named_at) {
    const Result<std::string> text = machine_.files.read(file);
    Node root;
    if (!text) reportFile(file, named_at, text.error().message);
    if (!text || !parseYaml(plainLines(*text), file, root, problems_, &tags_)) return {};
    if (!root.isMap())
      problems_.add(root.where(), "this is not a Compose file", "expected a map with `services`");
    return root;
  }

  // `keys` lead to the node.
  Node substitute(const Node& node, const FileScope& scope, Words keys = {}) {
    Node::Sequence items = node.items();
    for (Node& item : items) item = substitute(item, scope, keys);
    Node::Map members = node.members();
    for (Node::Member& member : members) {
      keys.push_back(member.key);
      member.value = substitute(member.value, scope, keys);
      keys.pop_back();
    }
    if (node.isSequence()) return {node.where(), std::move(items)};
    if (node.isMap()) return {node.where(), std::move(members)};
    if (!project_.budget.spend(node.text().size(), node.where(), problems_))
      return {node.where(), Node::Scalar{"", true}};
    if (!node.text().contains('$')) return node;
    std::set<std::string> unset;
    const EnvironmentLookup lookup = [&](const std::string& name) {
      auto value = canBeHidden(keys) ? scope.marked(name) : scope.variables(name);
      if (value) project_.budget.spend(value->size(), node.where(), problems_);
      return value;
    };
    const Result<std::string> text = substituteVariables(node.text(), lookup, unset);
    if (!text) problems_.add(node.where(), printable(text.error().message));
    std::erase_if(unset, [&](const std::string& name) { return !unset_.insert(name).second; });
    noteUnset(unset, node.where(), project_.notes);
    return {node.where(), Node::Scalar{text.value_or(""), true}};
  }

  Node read(const std::string& file, const FileScope& scope, const Location& named_at) {
    document_.scopes.emplace(file, scope);
    return substitute(parse(file, named_at), scope);
  }

  bool hasTag(const Node& node, std::string_view tag) const {
    const auto found = tags_.find(node.where());
    return found != tags_.end() && found->second == tag;
  }

  // Lists are appended. Their readers let a later port or mount replace an earlier one.
  Node merge(const Node& base, const Node& over) const {
    if (over.isSequence()) {
      Node::Sequence items = base.items();
      items.insert(items.end(), over.items().begin(), over.items().end());
      return {over.where(), std::move(items)};
    }
    if (!over.isMap()) return over.isNull() && !base.isScalar() ? base : over;
    Node::Map members = base.members();
    for (const auto& [key, where, value] : over.members()) {
      auto old = std::ranges::find(members, key, &Node::Member::key);
      if (old == members.end()) old = members.insert(old, Node::Member{key, where, {}});
      if (hasTag(value, "!override") || (!value.isMap() && isOneOf(key, "command entrypoint test")))
        old->value = Node();
      if (!old->value.isMap()) old->where = where;
      old->value = merge(old->value, value);
      if (hasTag(value, "!reset")) members.erase(old);
    }
    return {over.where(), std::move(members)};
  }

  bool mayFollow(const Location& where, int depth) {
    if (project_.budget.isSpent()) return false;
    if (depth < kDeepestReference && ++followed_ < kMostDocuments) return true;
    problems_.add(where, "this refers to itself, or is nested too deeply", "remove the cycle");
    return false;
  }

  Node extended(const Node& root, const Node& written, const FileScope& scope, int depth) {
    Node service = inLongForm(written, problems_);
    const Node& extends = memberOf(service, "extends");
    if (extends.isNull() || !mayFollow(extends.where(), depth)) return service;
    FileScope base_scope = scope;
    Node base_root = root;
    if (const Node* file = extends.find("file")) {
      const std::string path = joinPath(scope.directory, file->text());
      base_scope.directory = parentPath(path);
      base_root = read(path, base_scope, file->where());
    }
    const std::string& name = memberOf(extends, "service").text();
    if (const Node* base = memberOf(base_root, "services").find(name)) {
      project_.budget.spend(textBytesOf(*base), extends.where(), problems_);
      return merge(extended(base_root, *base, base_scope, depth + 1), service);
    }
    if (!base_root.isNull())
      problems_.add(extends.where(),
                    fmt::format("extends: there is no service \"{}\"", printable(name)));
    return service;
  }

  Node included(const Node& item, const FileScope& scope, int depth) {
    const auto paths = [&](const Node& node) {
      Words all;
      for (const Node& one : oneOrMore(node)) all.push_back(joinPath(scope.directory, one.text()));
      return all;
    };
    const Words files = paths(item.isMap() ? memberOf(item, "path") : item);
    if (files.empty()) problems_.add(item.where(), "include: the path is missing");
    if (files.empty() || !mayFollow(item.where(), depth)) return {};
    const Words directory = paths(memberOf(item, "project_directory"));
    const FileScope own = scopeIn(directory.empty() ? parentPath(files[0]) : directory[0],
                                  paths(memberOf(item, "env_file")), scope.marked);
    return loadMerged(files, own, item.where(), depth + 1);
  }

  Node loadMerged(const Words& files, const FileScope& scope, const Location& named_at, int depth) {
    Node all;
    for (const std::string& file : files) {
      Node root = read(file, scope, named_at);
      for (const Node& item : oneOrMore(memberOf(root, "include")))
        all = merge(all, included(item, scope, depth));
      Node::Map services = memberOf(root, "services").members();
      for (Node::Member& service : services)
        service.value = extended(root, service.value, scope, 0);
      if (!services.empty())
        setMember(root, "services", Node(memberOf(root, "services").where(), std::move(services)));
      all = merge(all, root);
    }
    return all;
  }

  const Machine& machine_;
  Project& project_;
  Problems& problems_;
  Document document_;
  std::map<Location, std::string> tags_;
  std::set<std::string> unset_;
  int followed_ = 0;
};

}  // namespace

std::optional<std::string> FileScope::variables(const std::string& name) const {
  const std::optional<std::string> value = marked(name);
  return value ? std::optional(plainText(*value)) : std::nullopt;
}

const FileScope& Document::scopeOf(const Node& node) const {
  const auto found = scopes.find(node.where().file);
  return found != scopes.end() ? found->second : main;
}

std::string Document::pathOf(const Node& node, const std::string& text) const {
  const FileScope& scope = scopeOf(node);
  return joinPath(scope.directory, isAtOrBelow(text, "~")
                                       ? scope.variables("HOME").value_or("~") + text.substr(1)
                                       : text);
}

Document loadDocument(const Sources& sources, const Machine& machine, Project& project,
                      Problems& problems) {
  return DocumentLoader(machine, project, problems).load(sources);
}

Result<void> addEnvFile(const std::string& path, std::string_view text,
                        const EnvironmentLookup& outer, SecretValues& values, Problems& notes) {
  if (text.contains('\0')) return fail(Code::kBadInput, "{}: it is not UTF-8 text", path);
  std::set<std::string> unset;
  const std::string lines = withLineFeeds(text);
  const EnvironmentLookup before = withoutMarks(withFallback(outer, values));
  const auto added = parseComposeEnv(lines, before, unset);
  if (!added) return fail(added.error().context(path));
  // A second reading shows where a value refers to a password, so that it can follow a rotation.
  const auto mark_password = [all = withFallback(before, *added),
                              &before](const std::string& name) {
    const std::optional<std::string> value = all(name);
    return value && isPassword(name, *value) ? withOrigin(name, *value) : before(name);
  };
  SecretValues traced = parseComposeEnv(lines, mark_password, unset).value_or(*added);
  for (const auto& [name, value] : *added) {
    if (findBadByte(value))
      return fail(Code::kBadInput, "{}: the value of {} is not UTF-8 text", path, name);
    values[name] = withOrigin(name, plainText(traced[name]) == value ? traced[name] : value);
  }
  noteUnset(unset, {path}, notes);
  return {};
}

}  // namespace cctl::compose
