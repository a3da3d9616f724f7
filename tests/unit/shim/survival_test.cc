// What a supervisor leaves to the next one.
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <nlohmann/json.hpp>

#include "shim/handover/fd_store.h"
#include "shim/handover/survivors.h"
#include "shim/logs/log_capture.h"
#include "shim/logs/log_mover.h"
#include "shim/os/sealed_file.h"
#include "shim/persist/state.h"
#include "support.h"
#include "unit/reserved_port.h"

namespace cctl::shim {
namespace {

Fd copy(const Fd& fd) { return Fd(::fcntl(fd.get(), F_DUPFD_CLOEXEC, 3)); }

ino_t inodeOf(int fd) {
  struct stat info {};
  REQUIRE(::fstat(fd, &info) == 0);
  return info.st_ino;
}

Fd anyFile() { return Fd(::memfd_create("any", MFD_CLOEXEC)); }

TEST_CASE("fd store: the next one finds what was kept, the newest under each name, and no more") {
  auto ends = FdStore::makeEnds();
  REQUIRE(ends);
  const Fd a = anyFile();
  const Fd b = anyFile();
  const Fd c = anyFile();
  {
    FdStore store(copy(ends->first), copy(ends->second));
    REQUIRE(store.park("one", {a.get(), b.get()}));
    REQUIRE(store.park("two", {b.get()}));
    REQUIRE(store.park("three", {c.get()}));
    REQUIRE(store.park("two", {c.get()}));
    store.drop("three");
  }
  for (int round = 0; round < 3; ++round) {  // looking takes nothing away
    FdStore store(copy(ends->first), copy(ends->second));
    store.load();
    const auto one = store.take("one");
    REQUIRE(one.size() == 2);
    CHECK(inodeOf(one[0].get()) == inodeOf(a.get()));
    CHECK(inodeOf(one[1].get()) == inodeOf(b.get()));
    const auto two = store.take("two");
    REQUIRE(two.size() == 1);
    CHECK(inodeOf(two[0].get()) == inodeOf(c.get()));
    CHECK(store.take("two").empty());
    CHECK(store.take("none").empty());
  }
  FdStore store(copy(ends->first), copy(ends->second));
  store.load();
  CHECK(store.take("one").size() == 2);
  store.dropUntaken();
  for (int i = 0; i < 200; ++i) REQUIRE(store.park("busy", {a.get()}));  // compacts on its way
  FdStore last(copy(ends->first), copy(ends->second));
  last.load();
  CHECK(last.take("one").size() == 2);
  CHECK(last.take("two").empty());
  CHECK(last.take("busy").size() == 1);
}

// Found on an acceptance walk: a service that its supervisor began as it began itself lost its log
// with that.
TEST_CASE("fd store: what is kept anew is not dropped with what was there under its name") {
  auto ends = FdStore::makeEnds();
  REQUIRE(ends);
  const Fd old = anyFile();
  const Fd fresh = anyFile();
  REQUIRE(FdStore(copy(ends->first), copy(ends->second)).park("log", {old.get()}));
  {
    FdStore store(copy(ends->first), copy(ends->second));
    store.load();
    REQUIRE(store.park("log", {fresh.get()}));
    store.dropUntaken();
  }
  FdStore next(copy(ends->first), copy(ends->second));
  next.load();
  const auto kept = next.take("log");
  REQUIRE(kept.size() == 1);
  CHECK(inodeOf(kept[0].get()) == inodeOf(fresh.get()));
}

TEST_CASE("fd store: a socket that nobody takes holds its port no longer") {
  auto ends = FdStore::makeEnds();
  REQUIRE(ends);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(cctl::test::reservedPort());
  const socklen_t size = sizeof address;
  const auto bound = [&] {
    Fd fd(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
    return ::bind(fd.get(), reinterpret_cast<sockaddr*>(&address), size) == 0 ? std::move(fd)
                                                                              : Fd();
  };
  {
    FdStore store(copy(ends->first), copy(ends->second));
    const Fd socket = bound();
    REQUIRE(socket);
    REQUIRE(store.park("web/main", {socket.get()}));
  }
  CHECK_FALSE(bound());
  FdStore next(copy(ends->first), copy(ends->second));
  next.load();
  next.dropUntaken();
  CHECK(bound());
}

TEST_CASE("fd store: a full one refuses more, and the next one finds all that it has") {
  auto ends = FdStore::makeEnds();
  const int small = 32 << 10;
  REQUIRE(::setsockopt(ends->first.get(), SOL_SOCKET, SO_SNDBUF, &small, sizeof small) == 0);
  const Fd file = anyFile();
  int kept = 0;
  {
    FdStore store(copy(ends->first), copy(ends->second));
    while (kept < 1000 && store.park(std::to_string(kept), {file.get()})) ++kept;
  }
  CHECK(kept > 0);
  CHECK(kept < 1000);
  FdStore next(copy(ends->first), copy(ends->second));
  next.load();
  for (int i = 0; i < kept; ++i) CHECK(next.take(std::to_string(i)).size() == 1);
}

TEST_CASE("fd store: a process that may not open so many descriptors loses none") {
  auto ends = FdStore::makeEnds();
  const Fd file = anyFile();
  {
    FdStore store(copy(ends->first), copy(ends->second));
    for (int i = 0; i < 20; ++i)
      REQUIRE(store.park(std::to_string(i), std::vector<int>(4, file.get())));
  }
  const pid_t child = ::fork();
  if (child == 0) {
    FdStore store(copy(ends->first), copy(ends->second));
    rlimit before{};
    ::getrlimit(RLIMIT_NOFILE, &before);
    const rlimit few{static_cast<rlim_t>(copy(file).get()) + 10, before.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &few);
    store.load();
    ::setrlimit(RLIMIT_NOFILE, &before);
    bool well = true;
    for (int i = 0; i < 200; ++i) well = well && store.park("busy", {file.get()});
    ::_exit(well ? 0 : 1);
  }
  int status = -1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(status == 0);
  FdStore next(copy(ends->first), copy(ends->second));
  next.load();
  for (int i = 0; i < 20; ++i) CHECK(next.take(std::to_string(i)).size() == 4);
}

TEST_CASE("fd store: without an anchor nothing is kept, and too much is refused") {
  FdStore store((Fd()), Fd());
  CHECK_FALSE(store.park("x", {1}));
  store.load();
  CHECK(store.take("x").empty());
  auto ends = FdStore::makeEnds();
  FdStore real(std::move(ends->first), std::move(ends->second));
  CHECK_FALSE(real.park("x", std::vector<int>(17, 1)));
  CHECK_FALSE(real.park(std::string(300, 'n'), {1}));
  CHECK_FALSE(real.park("", {1}));
}

TEST_CASE("survivors: slots by name, seen by the next, reused after release") {
  auto memory = Survivors::makeMemory();
  REQUIRE(memory);
  auto first = Survivors::open(copy(*memory));
  REQUIRE(first);
  CHECK_FALSE(first->inherited());
  first->markInherited();
  first->slot("svc/0/1")->pid = 42;
  first->slot("svc/1/1")->pid = 43;
  auto second = Survivors::open(copy(*memory));
  CHECK(second->inherited());
  CHECK(second->pidOf("svc/0/1") == 42);
  CHECK(second->pidOf("svc/2/1") == 0);
  second->release("svc/0/1");
  CHECK(second->pidOf("svc/0/1") == 0);
  CHECK(second->slot("svc/5/1") == second->slot("svc/5/1"));
  CHECK(second->pidOf("svc/1/1") == 43);
  CHECK(second->slot(std::string(200, 'x')) == nullptr);
  for (size_t i = 2; i < Survivors::kSlots; ++i)
    REQUIRE(second->slot("other/" + std::to_string(i)));
  CHECK(second->slot("one/too/many") == nullptr);
}

struct Logging {
  TempDir dir;
  ManualClock clock;
  EventLoop loop{clock};
  Fd memory = std::move(*Survivors::makeMemory());
  Fd stage = std::move(*LogMover::makeStage());
  LogFile file{dir.path(), {1000, 3}, clock};
  LogPipe out = std::move(*LogPipe::make());
  LogPipe err = std::move(*LogPipe::make());

  // As the next supervisor gets them: other descriptors of the same pipes.
  LogPipes pipes() {
    return {std::move(*LogPipe::of(copy(out.read), copy(out.write), copy(out.begun))),
            std::move(*LogPipe::of(copy(err.read), copy(err.write), copy(err.begun)))};
  }
  std::string ownLines(int generation) { return dir.path() + "/own" + std::to_string(generation); }
  void say(const std::string& text) {
    REQUIRE(::write(out.write.get(), text.data(), text.size()) ==
            static_cast<ssize_t>(text.size()));
  }
  std::string logged() {
    LogFile::Position from = file.tail(1'000'000);
    std::string all;
    for (std::string part = file.read(from, 100'000); !part.empty();
         part = file.read(from, 100'000))
      all += part;
    return all;
  }
};

std::string withoutStamps(const std::string& text) {
  std::string plain;
  for (size_t at = 0; at < text.size();) {
    const size_t end = text.find('\n', at);
    plain += text.substr(at + 27, end - at - 26);
    at = end + 1;
  }
  return plain;
}

TEST_CASE("log capture: whole lines, an unfinished one is kept until it ends") {
  Logging l;
  auto survivors = Survivors::open(copy(l.memory));
  auto mover = LogMover::open(copy(l.stage), *survivors);
  {
    LogCapture capture(l.loop, *mover, l.file, "svc/0/1", l.pipes(), l.ownLines(1));
    l.say("one\ntwo\nthr");
    l.loop.turn(Millis(0));
    CHECK(withoutStamps(l.logged()) == "one\ntwo\n");
    CHECK(capture.lastLines() == std::vector<std::string>{"one", "two"});
  }
  // The supervisor is gone in between; the beginning of the line is not.
  LogCapture capture(l.loop, *mover, l.file, "svc/0/1", l.pipes(), l.ownLines(1));
  l.say("ee\n");
  l.loop.turn(Millis(0));
  CHECK(withoutStamps(l.logged()) == "one\ntwo\nthree\n");
  l.say("last");
  capture.drain();
  CHECK(withoutStamps(l.logged()) == "one\ntwo\nthree\nlast\n");
  CHECK(l.logged().substr(24, 3) == " O ");
}

TEST_CASE("log capture: the beginning of a line outlives the supervisor behind an older shim") {
  Logging l;
  auto survivors = Survivors::open(copy(l.memory));
  auto mover = LogMover::open(copy(l.stage), *survivors);
  auto ends = FdStore::makeEnds();
  REQUIRE(FdStore(copy(ends->first), copy(ends->second))
              .park("log", {l.out.read.get(), l.out.write.get(), l.err.read.get(),
                            l.err.write.get()}));  // all that it kept
  for (const char* text : {"one\nt", "w", "o\n"}) {
    FdStore fds(copy(ends->first), copy(ends->second));
    fds.load();
    auto pipes = LogPipes::recover(fds, "log");
    REQUIRE(pipes);
    LogCapture capture(l.loop, *mover, l.file, "svc/0/1", std::move(*pipes), l.ownLines(1));
    l.say(text);
    l.loop.turn(Millis(0));
  }
  CHECK(withoutStamps(l.logged()) == "one\ntwo\n");
}

// A writer that finds anything in its pipe, and more to write than there is room, sleeps without
// waking whoever waits for the pipe.
TEST_CASE("log capture: a service never waits for its own log") {
  Logging l;
  l.file.setLimits({100u << 20, 3});
  auto survivors = Survivors::open(copy(l.memory));
  auto mover = LogMover::open(copy(l.stage), *survivors);
  LogCapture capture(l.loop, *mover, l.file, "svc/0/1", l.pipes(), l.ownLines(1));
  int writes = 0;
  SUBCASE("that is large, behind the beginning of a line") { writes = 1; }
  SUBCASE("that is larger than the pipe by far") { writes = 3; }
  SUBCASE("that has a line longer than a pipe at the limit of its user") {
    writes = 1;
    REQUIRE(::fcntl(l.out.read.get(), F_SETPIPE_SZ, 2 * ::getpagesize()) > 0);
  }
  const std::string part = std::string(10'000, 'x') + "\n";
  std::string text;
  while (text.size() < static_cast<size_t>(writes) << 20) text += part;
  l.say("begun ");
  l.loop.turn(Millis(0));
  const pid_t writer = ::fork();
  if (writer == 0) ::_exit(writeAll(l.out.write.get(), text) ? 0 : 1);
  bool ended = false;
  turnUntil(l.loop, [&] { return ended = ended || ::waitpid(writer, nullptr, WNOHANG) == writer; });
  if (!ended) ::kill(writer, SIGKILL);
  turnUntil(l.loop, [&] {  // one turn moves only part of a full pipe
    int unread = -1;
    return ::ioctl(l.out.read.get(), FIONREAD, &unread) == 0 && unread == 0;
  });
  const bool whole = withoutStamps(l.logged()) == "begun " + text;  // megabytes: not to be shown
  CHECK(whole);
}

TEST_CASE("log capture: the beginning of a line is written as it is when nobody will keep it") {
  Logging l;
  auto survivors = Survivors::open(copy(l.memory));
  auto mover = LogMover::open(copy(l.stage), *survivors);
  LogCapture capture(l.loop, *mover, l.file, "svc/0/1", l.pipes(), l.ownLines(1));
  l.say("prompt: ");
  l.loop.turn(Millis(0));
  CHECK(l.logged().empty());
  capture.endLines();
  capture.endLines();
  CHECK(withoutStamps(l.logged()) == "prompt: \n");
}

// Found by the fault suite: more was in the pipe than is looked at in one go, and the line at the
// edge became two.
TEST_CASE("log capture: much that is left at the end of a run is drained in whole lines") {
  Logging l;
  l.file.setLimits({10u << 20, 3});
  auto survivors = Survivors::open(copy(l.memory));
  auto mover = LogMover::open(copy(l.stage), *survivors);
  LogCapture capture(l.loop, *mover, l.file, "svc/0/1", l.pipes(), l.ownLines(1));
  std::string expected;
  for (int i = 0; expected.size() < 200'000; ++i) expected += "line " + std::to_string(i) + "\n";
  l.say(expected + "unfinished");
  capture.drain();
  CHECK(withoutStamps(l.logged()) == expected + "unfinished\n");
}

// Found by a user: a crash report had the last words of the version before.
TEST_CASE("log capture: the next supervisor knows a run's own lines where two write into one log") {
  using Lines = std::vector<std::string>;
  Logging l;
  l.file.setLimits({1u << 20, 3});
  auto survivors = Survivors::open(copy(l.memory));
  auto mover = LogMover::open(copy(l.stage), *survivors);
  const WallTime begin = l.clock.wall();
  LogPipes old{std::move(*LogPipe::make()), std::move(*LogPipe::make())};
  const int old_output = old.out.write.get();
  const auto sayOld = [&](const std::string& text) {
    REQUIRE(::write(old_output, text.data(), text.size()) == static_cast<ssize_t>(text.size()));
    l.loop.turn(Millis(0));
    l.clock.advance(Millis(5));
  };
  const auto sayNew = [&](const std::string& text) {
    l.say(text);
    l.loop.turn(Millis(0));
    l.clock.advance(Millis(5));
  };
  auto before = std::make_unique<LogCapture>(l.loop, *mover, l.file, "svc/0/1", std::move(old),
                                             l.ownLines(1));
  before->beginRun();
  sayOld("old\n");
  auto capture =
      std::make_unique<LogCapture>(l.loop, *mover, l.file, "svc/0/2", l.pipes(), l.ownLines(2));
  const auto nextSupervisor = [&] {
    capture.reset();
    capture =
        std::make_unique<LogCapture>(l.loop, *mover, l.file, "svc/0/2", l.pipes(), l.ownLines(2));
    capture->resumeRun(begin);
    return capture->lastLines();
  };
  capture->beginRun();
  sayOld("old beside it\n");
  CHECK(nextSupervisor() == Lines{});
  sayNew("new\n");
  sayOld("last of the old\n");
  CHECK(nextSupervisor() == Lines{"new"});
  before.reset();
  CHECK(nextSupervisor() == Lines{"new"});
  sayNew("alone\n");
  sayNew("more\n");
  CHECK(nextSupervisor() == Lines{"new", "alone", "more"});
  capture->beginRun();
  const WallTime again = l.clock.wall();
  sayNew("of the next run\n");
  capture.reset();
  capture =
      std::make_unique<LogCapture>(l.loop, *mover, l.file, "svc/0/2", l.pipes(), l.ownLines(2));
  capture->resumeRun(again);
  CHECK(capture->lastLines() == Lines{"of the next run"});
}

TEST_CASE("log capture: long lines are cut, much output is rotated and nothing is lost") {
  Logging l;
  l.file.setLimits({10'000, 1000});
  auto survivors = Survivors::open(copy(l.memory));
  auto mover = LogMover::open(copy(l.stage), *survivors);
  LogCapture capture(l.loop, *mover, l.file, "svc/0/1", l.pipes(), l.ownLines(1));
  std::string expected;
  for (int i = 0; i < 5000; ++i) expected += "line " + std::to_string(i) + "\n";
  l.say(expected);
  for (int i = 0; i < 20; ++i) l.loop.turn(Millis(0));
  CHECK(withoutStamps(l.logged()) == expected);
  CHECK(capture.lastLines().size() == LogCapture::kLastLines);
  CHECK(capture.lastLines().back() == "line 4999");
  l.say(std::string(40'000, 'x') + "\n");
  for (int i = 0; i < 20; ++i) l.loop.turn(Millis(0));
  const std::string tail = withoutStamps(l.logged()).substr(expected.size());
  CHECK(std::count(tail.begin(), tail.end(), 'x') == 40'000);
  CHECK(std::count(tail.begin(), tail.end(), '\n') == 3);
}

// Every way in which a supervisor can be killed in the middle of a move: before and after the bytes
// were taken, and with none, half or all of the lines in the log.
TEST_CASE("log capture: a move that was cut off is done again, once") {
  for (const bool taken : {false, true}) {
    for (const double written : {0.0, 0.5, 1.0}) {
      if (!taken && written > 0) continue;
      Logging l;
      auto survivors = Survivors::open(copy(l.memory));
      l.say("zero\n");
      {
        auto mover = LogMover::open(copy(l.stage), *survivors);
        LogCapture capture(l.loop, *mover, l.file, "svc/0/1", l.pipes(), l.ownLines(1));
        capture.drain();
        l.say("o");
        l.loop.turn(Millis(0));  // kept beside the pipe
        l.say("ne\ntwo\nthree\n");
        const auto room = l.file.roomFor("x\n");
        REQUIRE(room);
        auto source = LogMover::sourceOf(l.out.read.get(), l.out.begun.get());
        REQUIRE(mover->peek(source) == "one\ntwo\nthree\n");
        if (!taken) source.pipe = -1;
        mover->take(source, {"svc/0/1", 'O', room->inode, room->size, 14});
        std::string lines;
        for (const char* line : {"one", "two", "three"})
          lines += "2026-11-23T10:00:00.123Z O " + std::string(line) + "\n";
        lines.resize(static_cast<size_t>(static_cast<double>(lines.size()) * written));
        if (!lines.empty()) l.file.append(lines, 3);
      }  // killed
      auto mover = LogMover::open(copy(l.stage), *survivors);
      REQUIRE(mover->unfinished());
      CHECK(mover->unfinished()->name == "svc/0/1");
      LogCapture capture(l.loop, *mover, l.file, "svc/0/1", l.pipes(), l.ownLines(1));
      capture.finishMove(*mover->unfinished());
      CHECK_FALSE(mover->unfinished());
      l.say("four\n");
      capture.drain();
      CHECK(withoutStamps(l.logged()) == "zero\none\ntwo\nthree\nfour\n");
    }
  }
}

TEST_CASE(
    "log capture: the last lines of an adopted run are read back, not those of earlier runs") {
  Logging l;
  auto survivors = Survivors::open(copy(l.memory));
  auto mover = LogMover::open(copy(l.stage), *survivors);
  LogCapture capture(l.loop, *mover, l.file, "svc/0/1", l.pipes(), l.ownLines(1));
  l.say("of an earlier run\n");
  capture.drain();
  l.clock.advance(Millis(1000));
  const WallTime begun = l.clock.wall();
  l.say("one\ntwo\n");
  capture.drain();
  capture.resumeRun(begun);
  CHECK(capture.lastLines() == std::vector<std::string>{"one", "two"});
  capture.resumeRun(begun + Millis(1));
  CHECK(capture.lastLines().empty());
}

TEST_CASE("state: the newest generation is about to start for a while, and then it was given up") {
  InstanceRecord record;
  record.generations.resize(2);
  record.generations[0].generation = 1;
  record.generations[1].generation = 2;
  const WallTime now(Millis(1'000'000));
  record.generations[0].since = record.generations[1].since = now - Millis(10'000);
  CHECK(isAboutToStart(record, record.generations[1], now));
  CHECK_FALSE(isAboutToStart(record, record.generations[0], now));
  CHECK_FALSE(isAboutToStart(record, record.generations[1], now + Millis(60'000)));
}

// What one supervisor after the other has its state in.
struct StatePlaces {
  TempDir dir;
  ManualClock clock;
  EventLoop loop{clock};
  const std::string path = dir / "state.json";
  const Fd memory = StateMemory::makeMemory().value();
};

TEST_CASE_FIXTURE(StatePlaces,
                  "state: in memory at the turn's end, in the file later; the newer one counts") {
  {
    State state(path, loop, StateMemory(copy(memory)));
    REQUIRE(state.load());
    for (int i = 0; i < 3; ++i) state.findOrMake({"svc", i}).current = 1;
    state.touch();
    loop.turn(Millis(0));
    CHECK_FALSE(exists(path));
    clock.advance(Millis(250));
    for (int i = 0; i < 200 && !exists(path); ++i) loop.turn(Millis(50));
    REQUIRE(exists(path));
    CHECK(*readSealed(path, "state") == Json::parse(encodeState(state.data())));
    state.findOrMake({"svc", 1}).current = 9;
    state.data().tokens["svc"] = 3;
    state.erase({"svc", 2});
    loop.turn(Millis(0));
  }  // killed before the file was written again
  State next(path, loop, StateMemory(copy(memory)));
  REQUIRE(next.load());
  CHECK(next.find({"svc", 1})->current == 9);
  CHECK(next.find({"svc", 0})->current == 1);
  CHECK(next.find({"svc", 2}) == nullptr);
  CHECK(next.data().tokens["svc"] == 3);
  State alone(path, loop);
  REQUIRE(alone.load());
  CHECK(alone.find({"svc", 1})->current == 1);
}

TEST_CASE_FIXTURE(
    StatePlaces,
    "state: what was answered is in the memory, too, which the next supervisor believes") {
  {
    State state(path, loop, StateMemory(copy(memory)));
    state.findOrMake({"svc", 0}).held = true;
    state.touch();
    loop.turn(Millis(0));
    state.find({"svc", 0})->held = false;
    bool answered = false;
    state.whenDurable([&](const Result<void>& written) { answered = written.has_value(); });
    turnUntil(loop, [&] { return answered; });
  }
  State next(path, loop, StateMemory(copy(memory)));
  REQUIRE(next.load());
  CHECK_FALSE(next.find({"svc", 0})->held);
}

TEST_CASE_FIXTURE(
    StatePlaces,
    "state: a change in the turn in which the file is written gets into the memory, too") {
  State state(path, loop, StateMemory(copy(memory)));
  state.findOrMake({"svc", 0}).current = 1;
  state.touch();
  loop.turn(Millis(0));
  clock.advance(Millis(250));  // the write is due
  state.find({"svc", 0})->current = 2;
  state.touch();
  turnUntil(loop, [&] { return state.isSettled(); });
  State next(path, loop, StateMemory(copy(memory)));
  REQUIRE(next.load());
  CHECK(next.find({"svc", 0})->current == 2);
}

TEST_CASE("state: what the disk did not take is written once it can be, without another change") {
  TempDir dir;
  ManualClock clock;
  EventLoop loop{clock};
  const std::string path = dir / "missing/state.json";
  REQUIRE(replaceFile(dir / "missing", "in the way"));
  State state(path, loop);
  state.findOrMake({"svc", 0}).current = 1;
  state.touch();
  bool refused = false;
  state.whenDurable([&](const Result<void>& written) { refused = !written; });
  turnUntil(loop, [&] { return refused; });
  REQUIRE(removeTree(dir / "missing"));
  for (int i = 0; i < 5; ++i) loop.turn(Millis(0));
  CHECK_FALSE(exists(path));  // nor does the loop spin
  clock.advance(Millis(5000));
  turnUntil(loop, [&] { return exists(path); });
  CHECK(*readSealed(path, "state") == Json::parse(encodeState(state.data())));
}

}  // namespace
}  // namespace cctl::shim
