#include "shim/launch/tool_plans.h"

#include <unistd.h>

#include "shim/os/programs.h"

namespace cctl::shim {
namespace {

Launch planForShim(Purpose purpose, std::vector<std::string> argv,
                   std::map<std::string, std::string> env) {
  Launch launch;
  launch.purpose = purpose;
  const std::string& name = argv.front();
  launch.path = name.contains('/') ? name : findProgram(name, env.at("PATH"), isExecutableFile);
  launch.argv = std::move(argv);
  launch.env = std::move(env);
  return launch;
}

}  // namespace

Launch planTool(std::vector<std::string> argv) {
  return planForShim(Purpose::kTool, std::move(argv), baseEnvironment(thisUser()));
}

Launch planRestic(std::vector<std::string> arguments, std::map<std::string, std::string> env) {
  arguments.insert(arguments.begin(), "restic");
  env.merge(baseEnvironment(thisUser()));
  return planForShim(Purpose::kRestic, std::move(arguments), std::move(env));
}

Launch planSqlite(std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), "sqlite3");
  return planForShim(Purpose::kRestic, std::move(arguments), {{"PATH", kDefaultSearchPath}});
}

// It gets the shim's own environment, which may configure the NSS modules.
Launch planLookup(std::vector<std::string> argv) {
  std::map<std::string, std::string> env{{"PATH", kDefaultSearchPath}};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string variable = *entry;
    const size_t equals = variable.find('=');
    env[variable.substr(0, equals)] = variable.substr(equals + 1);
  }
  return planForShim(Purpose::kLookup, std::move(argv), std::move(env));
}

}  // namespace cctl::shim
