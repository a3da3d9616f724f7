#include "cli/repository/django_project.h"

#include "base/split.h"
#include "cli/repository/procfile.h"
#include "model/compose/words.h"

namespace cctl::cli {
namespace {

// `dir` itself and the directories in it, each as a prefix for a file's name.
std::vector<std::string> prefixesAround(const RepositoryFiles& files, const std::string& dir) {
  std::vector<std::string> prefixes{dir};
  for (const std::string& name : files.source.listFolders(files.dir + "/" + dir))
    prefixes.push_back(dir + name + "/");
  return prefixes;
}

// They are in a module or in a package.
std::string readDjangoSettings(const RepositoryFiles& files, const std::string& top) {
  std::string text;
  for (const std::string& prefix : prefixesAround(files, top)) {
    text += files.read(prefix + "settings.py").value_or("") + "\n";
    const std::string package = prefix + "settings/";
    if (const auto names = files.source.list(files.dir + "/" + package))
      for (const std::string& name : *names)
        if (name.ends_with(".py")) text += files.read(package + name).value_or("") + "\n";
  }
  std::string code;
  for (const std::string_view line : splitAt(text, "\n"))
    if (!withoutBlanks(line).starts_with('#')) code.append(line).push_back('\n');
  return code;
}

}  // namespace

std::vector<std::string> DjangoProject::variablesFor(const std::string& name) const {
  std::vector<std::string> found;
  for (const std::string& variable : {name, "DJANGO_" + name})
    if (compose::containsAny(settings, fmt::format(R"("{0}" '{0}')", variable)))
      found.push_back(variable);
  return found;
}

std::optional<DjangoProject> findDjangoProject(const RepositoryFiles& files) {
  const std::string requirements = files.read("requirements.txt").value_or("");
  for (const std::string& top : prefixesAround(files, ""))
    if (const auto script = files.read(top + "manage.py");
        script && compose::containsAny(*script + requirements, "django Django DJANGO"))
      return DjangoProject{.manage = top + "manage.py", .settings = readDjangoSettings(files, top)};
  return std::nullopt;
}

}  // namespace cctl::cli
