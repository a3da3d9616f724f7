// What `init` has decided for an application, and the manifest that says so. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/repository/backing_services.h"
#include "cli/repository/django_project.h"
#include "cli/repository/final_stage.h"
#include "cli/repository/procfile.h"

namespace cctl::cli {

struct ApplicationOptions {
  std::string name{};
  std::string domain{};
  std::string build{};
  std::string run{};
  int port = 0;
  bool accept_terms = false;
  std::vector<std::string> with{};

  bool operator==(const ApplicationOptions&) const = default;
};

struct ApplicationDraft {
  ApplicationOptions options{};
  std::optional<FinalStage> image{};
  std::string build{};
  std::string python = "/usr/bin/python3";  // in the build
  std::optional<DjangoProject> django{};
  Procfile processes{};  // an empty command stands for the image's
  std::string migration{};
  int port = 0;  // 0: any
  std::string health_path{};
  bool has_auto_user = false;
  std::vector<std::string> kept_dirs{};
  std::vector<std::string> memory_dirs{};
  bool is_rails = false;  // which expects two versions to share its files during a deploy
  std::map<std::string, std::string> env{};
  std::map<std::string, std::string> stand_ins{};  // for `env`, when a build loads the application
  std::vector<BackingService> backing{};
  std::vector<std::string> secrets{};  // those that `init` generates

  // For the user: what was decided on each subject, and what is left to do.
  std::vector<std::pair<std::string, std::string>> decisions{};
  std::vector<std::string> notes{};

  // Whether its port lets a new process start beside the old one.
  bool canStartFirst() const { return image || port == 0; }
  bool overlaps() const { return is_rails && !kept_dirs.empty() && canStartFirst(); }
  // The line that gives all processes the files of the first; empty if there is only one.
  std::string sharingLine() const;
};

// The keys `connect`, `secrets_from` and `env`, as far as the draft has them.
std::vector<std::string> settingLinesOf(const ApplicationDraft& draft);

// An entry of `processes`. It drops the web server's keys, which a manifest may have at its top.
std::string addedWorkerText(const ApplicationDraft& draft, const std::string& name);

// `context` is the value of `build.context`.
std::string manifestOfDraft(const ApplicationDraft& draft, const std::string& host,
                            const std::string& context);

}  // namespace cctl::cli
