#include "shim/install/unit_trial.h"

#include <unistd.h>

#include <cerrno>

#include "base/file.h"
#include "base/subprocess.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

constexpr Millis kUnitTrialTime{30'000};

}  // namespace

Result<void> tryStartAsUnit(const std::string& root, const std::string& binary) {
  const std::string link = paths::join(paths::shimDir(root), "trial");
  CCTL_CHECK(removeTree(link));
  if (::symlink(binary.c_str(), link.c_str()) != 0) return failErrno(errno, link);
  // Unlike --wait, the type oneshot works without D-Bus.
  const auto result = runSubprocess(
      {{"systemd-run", "--quiet", "--collect", "--service-type=oneshot", link, "version"}, {}},
      Deadline::in(kUnitTrialTime));
  CCTL_CHECK(removeTree(link));
  if (result && result->exit_status == 0) return {};
  const std::string cause =
      result ? result->err.substr(0, result->err.find('\n')) : result.error().message;
  const std::string advice = selinuxAdvice(root);
  return fail(Code::kRefused, "systemd cannot start {} as root, so the running shim stays{}{}",
              binary, cause.empty() ? "" : ": " + cause,
              advice.empty() ? "; see `journalctl -e` there" : advice);
}

// The directories get the label too, because each new shim and link inherits it from them.
std::string selinuxAdvice(const std::string& root) {
  if (!readFile("/sys/fs/selinux/enforce", 16).value_or("").starts_with('1')) return {};
  return fmt::format(
      "; SELinux lets systemd start only labeled programs, so run this there as root, and repeat "
      "the command: semanage fcontext -a -t bin_t '{0}(/current|/bin(/.*)?)?' && restorecon -R {0}",
      paths::shimDir(root));
}

}  // namespace cctl::shim
