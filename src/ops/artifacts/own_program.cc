#include "ops/artifacts/own_program.h"

#include "base/digest.h"
#include "base/file.h"
#include "base/temp_dir.h"
#include "base/version.h"
#include "model/core/host_paths.h"

namespace cctl::ops {
namespace {

constexpr size_t kLargestProgram = size_t{2} << 30;

Version versionOfBytes(const std::string& bytes) {
  return Version(fmt::format("{}-{:.12}", kVersion, sha256Hex(bytes)));
}

}  // namespace

Result<Version> versionOfProgram(const std::string& program) {
  return readFile(program, kLargestProgram).transform(versionOfBytes);
}

Result<ProgramStore> storeProgram(const ServiceName& service, const std::string& program,
                                  const CancelToken* cancel) {
  CCTL_TRY(const std::string bytes, readFile(program, kLargestProgram));
  CCTL_TRY(TempDir directory, TempDir::create("clusterctl-install"));
  const std::string source = paths::join(directory.path(), "source");
  CCTL_CHECK(makeDirs(paths::join(source, "bin")));
  CCTL_CHECK(replaceFile(paths::join(source, "bin/clusterctl"), bytes, 0755, Sync::kNo));
  const release::ReleaseStore store(paths::join(directory.path(), "store"));
  CCTL_TRY(const release::AddOutcome added,
           store.add(service, versionOfBytes(bytes), source, {SystemClock().wall(), cancel}));
  const auto held =
      std::make_shared<std::pair<TempDir, release::ReleaseStore>>(std::move(directory), store);
  return ProgramStore{{held, &held->second}, added.release};
}

}  // namespace cctl::ops
