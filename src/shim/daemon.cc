#include "shim/daemon.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>

#include "base/digest.h"
#include "base/file.h"
#include "base/text.h"
#include "base/version.h"
#include "model/core/host_paths.h"
#include "shim/control/naming_sources.h"
#include "shim/install/identity.h"
#include "shim/install/root_lock.h"
#include "shim/os/default_user.h"
#include "shim/os/disk_reserve.h"
#include "shim/os/proc.h"
#include "shim/os/spawn.h"
#include "shim/persist/lost_state.h"
#include "shim/persist/permissions.h"
#include "shim/prepare/reinstalled.h"
#include "shim/records/client_sources.h"
#include "shim/storage/account_dirs.h"
#include "shim/supervise/crash_files.h"

namespace cctl::shim {
namespace {

using protocol::EventKind;

// By the name under which bootstrap placed it, or else by what it holds.
std::string ownDigest() {
  char path[4096];
  const ssize_t length = ::readlink("/proc/self/exe", path, sizeof path);
  const std::string_view whole(path, static_cast<size_t>(std::max<ssize_t>(length, 0)));
  const std::string_view name = whole.substr(whole.rfind('-') + 1);
  if (isSha256Hex(name)) return std::string(name);
  const auto digest = sha256HexOfFile("/proc/self/exe");
  return digest ? *digest : std::string();
}

// Descriptors 0 to 2 stay taken, so that nothing of ours ever lands there.
void fillStandardFiles() {
  for (;;) {
    const int fd = ::open("/dev/null", O_RDWR);
    if (fd < 0) return;
    if (fd <= 2) continue;
    ::close(fd);
    return;
  }
}

Fd duplicate(const Fd& fd) { return Fd(::fcntl(fd.get(), F_DUPFD_CLOEXEC, 3)); }

constexpr Millis kAcceptorPause{2'000};  // between attempts to open what cannot be opened

// Where the kernel has no process descriptors: the anchor's end, by prctl(PR_SET_PDEATHSIG).
constexpr int kAnchorDied = SIGUSR2;

bool hasProcessDescriptors() { return static_cast<bool>(openPidfd(::getpid())); }

// Under memory pressure the services' supervisor is not the one to go. Needs root.
void avoidOomKill() {
  const Fd fd(::open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC));
  [[maybe_unused]] const ssize_t put = fd ? ::write(fd.get(), "-900", 4) : 0;
}

}  // namespace

Daemon::Daemon(std::string root, Identity identity, Inherited inherited, std::string digest)
    : digest_(std::move(digest)),
      inherited_(std::move(inherited)),
      exits_(duplicate(inherited_.fds.exits)),
      fds_(duplicate(inherited_.fds.store_in), duplicate(inherited_.fds.store_out)),
      sockets_(fds_),
      cgroups_("/sys/fs/cgroup", readFile("/proc/self/cgroup", 65536).value_or(""),
               fmt::format("{}-{:08x}", identity.cluster, crc32c(root))),
      loop_(clock_),
      state_(paths::stateFile(root), loop_, StateMemory(duplicate(inherited_.fds.state))),
      remover_(loop_, 1000),
      store_(root, clock_, &remover_),
      journal_(paths::journalDir(root), loop_),
      host_{root,
            std::move(identity),
            loop_,
            state_,
            store_,
            journal_,
            exits_,
            *inherited_.survivors,
            *inherited_.mover,
            fds_,
            sockets_,
            cgroups_,
            inherited_.anchor,
            paths::notifySocket(root)},
      acceptor_sync_(loop_),
      snapshots_(loop_, 1),
      acceptor_(openAcceptor()),
      names_(root, host_.identity.cluster, loop_),
      platform_(host_),
      supervisor_(platform_.get()),
      ops_(host_, supervisor_, acceptor_, names_,
           {digest_, clock_.wall(),
            [this](const protocol::ShutdownRequest& request) { onOrder(request); }}),
      control_(
          loop_, [root](unsigned uid) { return loadOperators(root).count(uid) > 0; },
          [this](std::string_view payload, const Responder& responder) {
            return ops_.begin(payload, responder);
          }),
      naming_(loop_, names_),
      notify_(loop_, fds_, paths::notifySocket(root),
              [this](int pid, const auto& said) { supervisor_.onNotification(pid, said); }),
      listeners_(loop_, [this](bool stands, const std::string& text) { onSocket(stands, text); }) {
  host_.socket_problems = [this] { return listeners_.problems(); };
  host_.naming_shortage = [this] { return naming_.shortage(); };
  host_.names_revision = [this] { return names_.highestRevision(); };
  host_.watchers_of = [this](const std::string& service) { return naming_.watchersOf(service); };
  host_.lookups_of = [this](const std::string& service) { return naming_.lookupsOf(service); };
  connectNamingSources(naming_, ops_.primaries(), supervisor_);
  naming_.recordIn(ops_.records(),
                   [this](int pid) { return clientNameOf(pid, supervisor_.running()); });
}

Daemon::~Daemon() = default;

// What local readers are told follows the processes of this host at once.
void Daemon::judgeNames() {
  names_.judge(host_.identity.host, [this](const auto& instance, const auto& ports) {
    return supervisor_.isReady(instance, ports);
  });
  host_.on_state_change = [this](const protocol::InstanceRef& ref) {
    names_.localChange(ref.service);
    ops_.onStateChange();
  };
}

Result<std::unique_ptr<Daemon>> Daemon::open(const std::string& root, SharedFds fds, int anchor) {
  ::umask(022);
  fillStandardFiles();
  CCTL_TRY(Identity identity, loadIdentity(root));
  drawOnReserve(root, RoomFor::kRelief);
  setDefaultUser(identity.default_user);
  // kError, because only exit status 1 tells the anchor not to start another supervisor.
  if (const auto known = checkStateFormat(paths::stateFile(root)); !known)
    return fail(Code::kError, "{}", known.error().message);
  const std::string digest = ownDigest();
  tellFacts(root, fds.lock, anchor, digest, "");
  for (const std::string& dir :
       {paths::shimStateDir(root), paths::journalDir(root), paths::acceptorDir(root)})
    [[maybe_unused]] const auto made = makeDirs(dir, 0700);  // who needs it says that it is missing
  setUpSignals();
  raiseOwnFileLimit();
  raiseOwnPriority();
  avoidOomKill();
  CCTL_TRY(Inherited inherited, openInherited(std::move(fds), anchor));
  std::unique_ptr<Daemon> daemon(
      new Daemon(root, std::move(identity), std::move(inherited), digest));
  daemon->load();
  daemon->watchSignals();
  daemon->watchAnchor();
  daemon->keepRoom();
  return daemon;
}

Result<Daemon::Inherited> Daemon::openInherited(SharedFds fds, int anchor) {
  Inherited inherited;
  inherited.anchor = anchor;
  CCTL_TRY(Survivors survivors, Survivors::open(duplicate(fds.survivors)));
  inherited.survivors = std::make_unique<Survivors>(std::move(survivors));
  CCTL_TRY(LogMover mover, LogMover::open(duplicate(fds.stage), *inherited.survivors));
  inherited.mover = std::make_unique<LogMover>(std::move(mover));
  inherited.fds = std::move(fds);
  return inherited;
}

// Both its syncs and its snapshots happen beside the loop.
Ops::Acceptor Daemon::openAcceptor() {
  registry::LogIo io = registry::LogIo::blocking();
  io.append = [this, append = io.append](int fd, std::string_view bytes) {
    drawOnReserveFor(host_.root, fd, bytes.size());
    return append(fd, bytes);
  };
  io.sync = [this](int fd, const std::function<void(int)>& done) {
    Fd copy(::fcntl(fd, F_DUPFD_CLOEXEC, 3));
    if (!copy) return done(::fdatasync(fd) == 0 ? 0 : errno);
    acceptor_sync_.begin(std::move(copy), [done](bool well) { done(well ? 0 : EIO); });
  };
  return registry::AcceptorStore::open(paths::acceptorDir(host_.root), clock_, std::move(io),
                                       [this](std::function<void()> work) {
                                         snapshots_.begin([work = std::move(work)] {
                                           work();
                                           return true;
                                         });
                                       });
}

// A disk that is full or read-only may be mended; what is damaged stays so.
void Daemon::openAcceptorLater() {
  if (acceptor_.error().code == Code::kCorrupt) return;
  acceptor_retry_ = loop_.after(kAcceptorPause, [this] {
    acceptor_ = openAcceptor();
    if (!acceptor_) return openAcceptorLater();
    record(EventKind::kHealthy, paths::acceptorDir(host_.root) + " can be used now");
  });
}

// Kept cores also give way when something else fills the disk.
void Daemon::keepRoom() {
  constexpr Millis kCheckRoomEvery{30'000};
  room_check_ = loop_.after(kCheckRoomEvery, [this] {
    removeCoresForRoom(host_.root);
    refillReserve(host_.root);
    keepRoom();
  });
}

// Nothing that cannot be read or written keeps services from being supervised: it is told.
void Daemon::load() {
  fds_.load();
  [[maybe_unused]] const auto opened = journal_.open();  // problems() has it
  record(EventKind::kShimStart, fmt::format("shim {} started, pid {}", kVersion, ::getpid()));
  report(journal_.problems());
  report(tightenPermissions(host_.root));
  loadState();
  if (const std::string& boot = state_.data().boot_id; !boot.empty() && boot != bootId())
    journal_.skipLost();
  // Where there are instances, there was a journal.
  if (journal_.isNew() && !state_.data().instances.empty()) journal_.noteRemoved();
  store_.load();
  report(store_.problems());
  judgeNames();
  names_.load();
  report(names_.problems());
  if (acceptor_) return;
  report({acceptor_.error().message});
  openAcceptorLater();
}

// A shim without its memory goes by what is on the disk and what runs; what it cannot read is kept
// for people to see.
void Daemon::loadState() {
  const auto loaded = state_.load();
  if (!loaded) {
    const std::string path = paths::stateFile(host_.root);
    const std::string aside = path + ".damaged-" + formatTime(clock_.wall());
    ::rename(path.c_str(), aside.c_str());
    report({loaded.error().message, "the damaged state was moved to " + aside});
  }
  if (!state_.data().boot_id.empty()) return;  // there was one
  state_.data().instances = recordsOnDisk(host_.root);
  if (state_.data().instances.empty()) return;
  report(
      {fmt::format("the state was rebuilt for {} from the generations on the disk; instances that "
                   "an operator had stopped are started",
                   counted(state_.data().instances.size(), "instance"))});
}

// Services first: whoever wants to talk can wait, and making sockets takes a while on a busy disk.
// None of them keeps services from being supervised.
Result<void> Daemon::start() {
  (void)listeners_.add(paths::notifySocket(host_.root), [this] { return listenToServices(); });
  ops_.resumeAlerts();
  ops_.links().resume();
  ops_.ingress().followInstances();
  recreateAutoAccounts(host_.root);
  std::set<uid_t> accounts;
  for (const InstanceRecord& one : host_.state.data().instances)
    if (const auto uid = uidOfInstance(host_.root, one.ref)) accounts.insert(*uid);
  emptyPrivateDirsAfterBoot(host_.root, accounts, remover_);
  supervisor_.resume();
  ops_.restores().undoInterrupted();
  // What it found and began is known to the next supervisor before any of it ends.
  loop_.endTurn();
  names_.localChange();  // also of what did not come up
  auto reachable =
      listeners_.add(paths::controlSocket(host_.root), [this] { return listenToControl(); });
  (void)listeners_.add(paths::namingSocket(host_.root), [this] { return listenToReaders(); });
  refillReserve(host_.root);
  return reachable;
}

Result<void> Daemon::listenToServices() {
  const auto made = makeDirs(paths::runDir(host_.root));
  auto done = notify_.listen();  // also without the directory: there is a spare one
  host_.notify_address = notify_.address();
  return made ? done : made;
}

Result<void> Daemon::listenToControl() {
  auto done = makeDirs(paths::runDir(host_.root));
  if (done) done = control_.listen(paths::controlSocket(host_.root));
  tellFacts(host_.root, inherited_.fds.lock, host_.anchor, digest_,
            done ? "" : done.error().message);
  return done;
}

Result<void> Daemon::listenToReaders() {
  CCTL_CHECK(makeDirs(paths::runDir(host_.root)));
  return naming_.listen(paths::namingSocket(host_.root));
}

void Daemon::onSocket(bool stands, const std::string& text) {
  record(stands ? EventKind::kHealthy : EventKind::kLost, text);
}

void Daemon::watchSignals() {
  sigset_t wanted;
  sigemptyset(&wanted);
  sigaddset(&wanted, SIGTERM);
  sigaddset(&wanted, SIGINT);
  if (!hasProcessDescriptors())
    for (const int signal : {SIGCHLD, kAnchorDied}) sigaddset(&wanted, signal);
  ::sigprocmask(SIG_BLOCK, &wanted, nullptr);
  signals_.reset(::signalfd(-1, &wanted, SFD_CLOEXEC | SFD_NONBLOCK));
  signal_watch_ = loop_.watch(signals_.get(), EPOLLIN, [this](uint32_t) {
    signalfd_siginfo info{};
    if (::read(signals_.get(), &info, sizeof info) == sizeof info)
      onSignal(static_cast<int>(info.ssi_signo));
  });
}

void Daemon::onSignal(int number) {
  if (number == SIGCHLD) return loop_.childrenChanged();
  if (number == kAnchorDied) return takeOver();
  leave(kLeftForSignal);
}

void Daemon::report(const std::vector<std::string>& problems) {
  for (const std::string& problem : problems) record(EventKind::kLost, problem);
}

void Daemon::record(EventKind kind, std::string text) {
  protocol::Event event;
  event.kind = kind;
  event.text = std::move(text);
  journal_.append(std::move(event));
}

// Its descriptor tells of its end; below Linux 5.3 a signal does.
void Daemon::watchAnchor() {
  const int anchor = host_.anchor;
  if (anchor <= 0) return;
  anchor_ = openPidfd(anchor);
  if (!anchor_) ::prctl(PR_SET_PDEATHSIG, kAnchorDied);  // blocked by watchSignals() before
  if (::getppid() != anchor) return loop_.soon([this] { takeOver(); });
  if (anchor_)
    anchor_watch_ = loop_.watch(anchor_.get(), EPOLLIN, [this](uint32_t) { takeOver(); });
}

// The services begun by this process stay its children through the exec; the next supervisor
// finds them by the state.
void Daemon::takeOver() {
  anchor_watch_.reset();
  if (leaving_) return;
  record(EventKind::kAdopt, "the anchor of this shim died; this process takes its place");
  tidyUp();
  endRaises();
  [[maybe_unused]] const Error error = becomeAnchor("/proc/self/exe", host_.root, inherited_.fds);
  ::_exit(127);  // nothing can be done: the boot hook starts the next pair
}

void Daemon::onOrder(const protocol::ShutdownRequest& request) {
  const int status = request.replace ? kReplace : kLeftByOrder;
  if (!request.stop_services) return leave(status);
  leaving_ = true;
  supervisor_.stopEverything(request.caller, [this, status] {
    ops_.links().close();
    status_ = status;
    loop_.stop();
  });
}

void Daemon::leave(int status) {
  if (std::exchange(leaving_, true)) return;
  status_ = status;
  loop_.soon([this] { loop_.stop(); });
}

// The services live on, and the next shim finds them by what is written here.
void Daemon::tidyUp() {
  if (auto written = state_.writeNow(); !written) report({written.error().message});
  names_.finish();
  ops_.records().finish();
  journal_.sync();
  control_.shutdown();
  ::unlink(paths::controlSocket(host_.root).c_str());
  ::unlink(paths::namingSocket(host_.root).c_str());
}

int Daemon::run() {
  loop_.run();
  if (status_ != kReplace) supervisor_.endLines();  // the anchor goes too, with all that it keeps
  record(EventKind::kShimStop, "shim stopped");
  tidyUp();
  if (status_ == kLeftByOrder)
    tellFacts(host_.root, inherited_.fds.lock, host_.anchor, digest_, std::string(kLeaves));
  return status_;
}

}  // namespace cctl::shim
