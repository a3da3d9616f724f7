#include "shim/platform/preparation.h"

#include <array>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/tmp_dir_path.h"
#include "protocol/generation_edits.h"
#include "shim/decide/job_plan.h"
#include "shim/os/discarded.h"
#include "shim/os/interpreter.h"
#include "shim/os/ports.h"
#include "shim/prepare/host_plans.h"
#include "shim/prepare/linked_release.h"
#include "shim/prepare/owner_pass.h"
#include "shim/prepare/reinstalled.h"
#include "shim/releases/generation_files.h"
#include "shim/releases/image_root.h"
#include "shim/releases/private_files.h"
#include "shim/releases/verification.h"
#include "shim/storage/presence.h"
#include "shim/supervise/cores.h"

namespace cctl::shim {
namespace {

using protocol::EventKind;

std::string firstOf(const std::vector<std::string>& texts) {
  return texts.size() == 1 ? texts.front()
                           : fmt::format("{} and {} more", texts.front(), texts.size() - 1);
}

class HostPreparation final : public Preparation {
 public:
  HostPreparation(Host& host, const protocol::GenerationSpec& spec, EventSink sink)
      : host_(host), spec_(spec), sink_(std::move(sink)) {}

  void begin(StartCause cause) override {
    if (cause == StartCause::kRequestOrBoot) altered_.clear();
    run_ = std::make_unique<Run>();
    run_->cause = cause;
    next();
  }

  void cancel() override {
    run_.reset();
    late_check_.reset();
  }

  Result<void> predict() const override {
    if (const std::string why = StorageCheck::predict(host_.root, spec_); !why.empty())
      return fail(Code::kRefused, "{}", why);
    if (spec_.no_release) return {};
    CCTL_TRY(const auto release, installedRelease());
    ReleaseCheck check(host_.store.dirOf(*release), release, &host_.store.cache());
    check.step(ReleaseCheck::kSlice);
    check.removeCompiled();
    const std::string altered = describeAltered(check.differences());
    return altered.empty() ? Result<void>() : fail(Code::kFailed, "{}", altered);
  }

 private:
  // One pass through the steps. A step keeps here whatever it waits for, so that it is cancelled
  // with the pass.
  struct Run {
    StartCause cause = StartCause::kRequestOrBoot;
    size_t step = 0;
    std::shared_ptr<const ReleaseManifest> release;
    bool is_checked = false;  // by another process of the application
    StorageCheck storage;
    OwnerPass owners;
    std::optional<ReleaseLinker> linker;
    std::optional<Verification> verification;
  };
  struct LateCheck {
    Timer start;
    std::optional<Verification> verification;
  };

  // Each step ends with next() or refuse(), at once or from the loop.
  void next() {
    static constexpr std::array kSteps = {
        &HostPreparation::recognizeData,   &HostPreparation::findRelease,
        &HostPreparation::restoreDirs,     &HostPreparation::emptyTmpDir,
        &HostPreparation::linkRelease,     &HostPreparation::verifyRelease,
        &HostPreparation::passFilesToUser, &HostPreparation::checkPorts,
        &HostPreparation::checkJob};
    if (run_->step < kSteps.size()) return (this->*kSteps[run_->step++])();
    run_.reset();
    sink_(on::Prepared{});
  }

  void refuse(on::StartFailed failure) {
    run_.reset();
    sink_(std::move(failure));
  }

  void continueIf(const Result<void>& result) {
    result ? next() : refuse({result.error().message});
  }

  void recognizeData() {
    run_->storage.begin(host_.loop, host_.root, spec_, StorageCheck::For::kInstance,
                        [this](const std::string& absent) {
                          absent.empty() ? next() : refuse({.problem = absent, .lacks_data = true});
                        });
  }

  void findRelease() {
    if (spec_.no_release) return next();
    continueIf(
        installedRelease().transform([this](const auto& release) { run_->release = release; }));
  }

  void restoreDirs() {
    std::ignore = restoreFiles(host_.root, spec_);  // whatever needs them reports the problem
    if (run_->cause == StartCause::kRequestOrBoot)
      std::ignore = followRenumberedUser(host_.root, spec_);
    host_.storage.follow({spec_.service, spec_.index});
    next();
  }

  void emptyTmpDir() {
    if (!protocol::usesTmpDir(spec_)) return next();
    const std::string home = paths::instanceDir(host_.root, spec_.service, spec_.index);
    const auto generation = static_cast<uint64_t>(spec_.generation);
    const auto emptied =
        discardDir(paths::tmpDir(host_.root, spec_.service, spec_.index, generation), home)
            .and_then([this] { return makeTmpDir(host_.root, spec_); });
    removeDiscarded(remover_, home);  // also after a failure, which a full disk may have caused
    emptied ? next() : refuse({emptied.error().context("cannot empty tmp_dir").message});
  }

  // A restart after a crash does not wait for that, unless the release was installed anew.
  bool mustBuildImage() const {
    return spec_.container &&
           (run_->cause != StartCause::kCrash || linked_.lock() != run_->release ||
            !hasImageRoot(host_.store.dirOf(*run_->release)));
  }

  // The first starts of a deploy's processes share one check of their image.
  bool adoptCheckOfImage() {
    static constexpr Millis kCheckLasts{60'000};
    InstalledCopy& copy = *run_->release->copy;
    return copy.unstarted.erase(spec_.service) > 0 && copy.checked &&
           copy.intact_fingerprint != 0 && host_.loop.now() < *copy.checked + kCheckLasts &&
           hasImageRoot(host_.store.dirOf(*run_->release));
  }

  void linkRelease() {
    if (spec_.container && run_->release && adoptCheckOfImage()) {
      run_->is_checked = true;
      linked_ = run_->release;
      return next();
    }
    if (spec_.no_release) return next();
    if (spec_.shared.empty() && !mustBuildImage()) {
      if (spec_.container || run_->cause == StartCause::kCrash) return next();
      return continueIf(grantPrivateFiles(host_.store, spec_));
    }
    linked_.reset();
    run_->linker.emplace(host_).begin(spec_, {}, [this](const Result<void>& linked) {
      if (linked) linked_ = run_->release;
      continueIf(linked);
    });
  }

  // After a crash, a release with many files starts as soon as its executable is verified. Once a
  // difference is known, every start waits for the full check again.
  void verifyRelease() {
    if (spec_.no_release || run_->is_checked) return next();
    std::shared_ptr<const ReleaseManifest> files = run_->release;
    const std::string dir = host_.store.dirOf(*files);
    const bool only_program =
        run_->cause == StartCause::kCrash && files->hasManyFiles() && altered_.empty();
    if (only_program) {
      verifyLater(ReleaseCheck(dir, files, &host_.store.cache()));
      auto program = std::make_shared<ReleaseManifest>();
      if (const auto* file = files->resolve(programOf(host_.root, spec_))) program->files = {*file};
      files = std::move(program);
    } else {
      late_check_.reset();
    }
    ReleaseCheck check(dir, std::move(files), &host_.store.cache());
    if (only_program) check.ignoreExtras();
    if (run_->linker) check.ignoreStandIns();
    run_->verification.emplace(host_.loop, std::move(check), Verification::Purpose::kStart,
                               [this](const auto& differences) { onVerified(differences); });
    run_->verification->begin();
  }

  void onVerified(const std::vector<Difference>& differences) {
    if (reportAltered(differences)) return;
    altered_.clear();
    if (run_->linker && !late_check_) {
      run_->release->copy->checked = host_.loop.now();
      run_->release->copy->tree_built.reset();
    }
    std::vector<std::string> extra;
    for (const Difference& one : differences) extra.push_back(one.path);
    // Programs write beside themselves, and must still start again.
    if (!extra.empty())
      sink_(on::Note{EventKind::kStart, "not part of the release, unverified: " + firstOf(extra)});
    next();
  }

  // A check in progress continues, or a crash loop would never be verified.
  void verifyLater(ReleaseCheck check) {
    if (late_check_) return;
    late_check_ = std::make_unique<LateCheck>();
    late_check_->verification.emplace(host_.loop, std::move(check), Verification::Purpose::kStart,
                                      [this](const auto& differences) {
                                        late_check_.reset();
                                        reportAltered(differences);
                                      });
    late_check_->start =
        host_.loop.after(Millis(0), [this] { late_check_->verification->begin(); });
  }

  // False if the release is intact.
  bool reportAltered(const std::vector<Difference>& differences) {
    const std::string altered = describeAltered(differences);
    if (altered.empty()) return false;
    late_check_.reset();
    if (std::exchange(altered_, altered) != altered) sink_(on::Note{EventKind::kRefused, altered});
    run_ ? refuse({.problem = altered, .journaled = true}) : sink_(on::ReleaseAltered{altered});
    return true;
  }

  void passFilesToUser() {
    run_->owners.begin(host_, spec_, run_->cause != StartCause::kRequestOrBoot,
                       [this](const Result<void>& passed) { continueIf(passed); });
  }

  void checkPorts() {
    auto own = spec_.ports;
    for (const std::string& name : spec_.sockets) own.erase(name);  // the shim binds those
    for (const auto& [name, port] : own) host_.sockets.makeWay({spec_.service, spec_.index}, port);
    const std::vector<std::string> taken = takenPorts(own, spec_.udp_ports);
    if (taken.empty()) return next();
    refuse({fmt::format("port {} ({}) is held by another process", own.at(taken.front()),
                        taken.front()),
            taken});
  }

  // Finds now what would otherwise fail only at the first run.
  void checkJob() {
    if (!spec_.schedule || spec_.container || run_->cause == StartCause::kJobRun) return next();
    const auto plan = checkSchedule(*spec_.schedule).and_then([this] {
      return planOnHost(host_, spec_, {Purpose::kJob, spec_.argv});
    });
    if (!plan) return refuse({plan.error().message});
    if (!exists(plan->path)) return refuse({plan->path + " does not exist on this host"});
    const std::string missing = describeMissingInterpreter(plan->path);
    missing.empty() ? next() : refuse({spec_.argv.front() + ": " + missing});
  }

  Result<std::shared_ptr<const ReleaseManifest>> installedRelease() const {
    auto release = host_.store.share(spec_.service, spec_.version);
    if (!release)
      return fail(Code::kFailed,
                  "{0} {1} is not installed on this host: 'clusterctl deploy {0} {1}' installs it",
                  spec_.service, spec_.version);
    if (release->digest != spec_.release_digest)
      return fail(Code::kFailed, "{} {} is installed with another digest than generation {} names",
                  spec_.service, spec_.version, spec_.generation);
    return release;
  }

  std::string describeAltered(const std::vector<Difference>& differences) const {
    std::vector<std::string> altered;
    for (const Difference& one : differences)
      if (!one.extra) altered.push_back(one.text());
    if (altered.empty()) return {};
    return fmt::format(
        "{0} {1} is not what was installed: {2}; 'clusterctl deploy {0} {1}' installs it anew",
        spec_.service, spec_.version, firstOf(altered));
  }

  Host& host_;
  const protocol::GenerationSpec& spec_;
  const EventSink sink_;
  std::unique_ptr<Run> run_;
  std::unique_ptr<LateCheck> late_check_;  // after a crash, while the service runs again
  std::string altered_;                    // the difference that was journaled last
  std::weak_ptr<const ReleaseManifest> linked_;
  Background remover_{host_.loop, 1};
};

}  // namespace

std::unique_ptr<Preparation> makeHostPreparation(Host& host, const protocol::GenerationSpec& spec,
                                                 EventSink sink) {
  return std::make_unique<HostPreparation>(host, spec, std::move(sink));
}

}  // namespace cctl::shim
