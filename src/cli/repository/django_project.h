// Finds a Django project in a repository, and the variables that its settings read.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/repository/repository_files.h"

namespace cctl::cli {

struct DjangoProject {
  std::string manage{};    // the path of manage.py
  std::string settings{};  // the text of its settings, without comment lines

  // Those of NAME and DJANGO_NAME that the settings have in quotes, as in os.environ["NAME"].
  std::vector<std::string> variablesFor(const std::string& name) const;
};

// manage.py may be at the top, or one directory below.
std::optional<DjangoProject> findDjangoProject(const RepositoryFiles& files);

}  // namespace cctl::cli
