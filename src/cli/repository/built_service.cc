#include "cli/repository/built_service.h"

#include <algorithm>
#include <map>

#include "base/file.h"
#include "cli/remote/token_session.h"
#include "cli/repository/work_tree.h"
#include "ops/state/api_tokens.h"

namespace cctl::cli {
namespace {

using BuildContexts = std::map<std::string, std::filesystem::path>;  // by application

// Keeps those that match, unless none does.
template <typename Matches>
void preferBuilds(BuildContexts& builds, const Matches& matches) {
  if (std::ranges::any_of(builds, matches)) std::erase_if(builds, std::not_fn(matches));
}

void preferCurrentRepository(BuildContexts& builds) {
  const std::filesystem::path here = realPathOf(".");
  const std::filesystem::path top = repositoryAround(here);
  if (top.empty()) return;
  preferBuilds(builds, [&](const auto& one) { return repositoryAround(one.second) == top; });
  for (auto dir = here; liesIn(dir, top); dir = dir.parent_path())
    preferBuilds(builds, [&](const auto& one) { return one.second / "" == dir / ""; });
}

}  // namespace

std::filesystem::path repositoryAround(std::filesystem::path dir) {
  for (; isDirectory(dir) && dir.has_relative_path(); dir = dir.parent_path())
    if (cctl::exists((dir / ".git").string())) return dir;
  return {};
}

std::filesystem::path directoryToBuild(const Inventory& inventory, const BuildSettings& settings,
                                       const CancelToken& cancel) {
  const auto resolve = [&](const BuildSettings& one) {
    return realPathOf(inventory.directory + "/../" + one.context);
  };
  std::filesystem::path named = resolve(settings);
  const std::filesystem::path top = repositoryAround(named);
  const std::filesystem::path here = repositoryAround(realPathOf("."));
  const std::filesystem::path home = repositoryAround(realPathOf(inventory.directory));
  if (top.empty() || here.empty() || top == home || here == home) return named;
  for (const auto& [name, manifest] : inventory.services)
    if (manifest.build && repositoryAround(resolve(*manifest.build)) == here) return named;
  return isSameProject(top, here, cancel) ? realPathOf(here / named.lexically_relative(top))
                                          : named;
}

Result<std::string> chooseBuiltService(Context& context) {
  if (context.inMaster() || !isDirectory(context.globals().inventory))
    return fail(Code::kUsage,
                "SERVICE is required without an inventory; name an existing one with -i, or write "
                "one for the application in this directory with 'clusterctl init --domain NAME'");
  CCTL_TRY(const Inventory* inventory, context.inventory());
  BuildContexts builds;
  for (const auto& [name, manifest] : inventory->services)
    if (manifest.build)
      builds.emplace(inventory->applicationOf(name).str(),
                     directoryToBuild(*inventory, *manifest.build, context.cancel()));
  if (builds.empty())
    return fail(Code::kUsage, "SERVICE is required, because no manifest has `build`");
  if (builds.size() > 1 && isServerSet()) {
    const Result<TokenSession> session = tokenSession(context);
    if (session)
      preferBuilds(builds, [&](const auto& one) {
        return ops::TokenLimits{.services = session->services}.includes(one.first);
      });
    else if (context.remote() != nullptr)  // `release build` needs neither a token nor a master
      return fail(session.error());
  }
  preferCurrentRepository(builds);
  if (builds.size() == 1) return builds.begin()->first;
  std::vector<std::string> names;
  for (const auto& [name, dir] : builds) names.push_back(name);
  return fail(Code::kUsage, "SERVICE is required, because several manifests have `build`: {}",
              fmt::join(names, ", "));
}

}  // namespace cctl::cli
