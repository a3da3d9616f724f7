#include "protocol/tmp_dir.h"

#include <algorithm>

#include "model/core/tmp_dir_path.h"

namespace cctl::protocol {
namespace {

// Searches texts for the path below the root, which only the host knows.
class TmpDirSearch {
 public:
  TmpDirSearch(const InstanceRef& ref, int generation)
      : path_(paths::tmpDir("", ref.service, ref.index, static_cast<uint64_t>(generation))) {}

  bool in(const std::string& text) const { return text.contains(path_); }
  bool in(const ConfigFile& file) const { return in(file.content); }
  bool in(const TimedCommand& command) const { return in(command.argv); }
  bool in(const Liveness& live) const { return in(live.probe.argv); }
  bool in(const BackupSpec& backup) const { return in(backup.dump) || in(backup.load); }
  bool in(const std::map<std::string, std::string>& env) const {
    return std::ranges::any_of(env, [this](const auto& one) { return this->in(one.second); });
  }
  template <typename T>
  bool in(const std::optional<T>& part) const {
    return part && in(*part);
  }
  template <typename T>
  bool in(const std::vector<T>& parts) const {
    return std::ranges::any_of(parts, [this](const T& one) { return this->in(one); });
  }
  bool inAny(const auto&... parts) const { return (in(parts) || ...); }

 private:
  const std::string path_;
};

}  // namespace

bool usesTmpDir(const GenerationSpec& spec) {
  return TmpDirSearch({spec.service, spec.index}, spec.generation)
      .inAny(spec.argv, spec.env, spec.config, spec.workdir, spec.ready.argv, spec.live,
             spec.pre_start, spec.pre_stop, spec.check, spec.reload, spec.backup);
}

}  // namespace cctl::protocol
