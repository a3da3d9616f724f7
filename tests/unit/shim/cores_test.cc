#include "shim/supervise/cores.h"

#include <elf.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/procfs.h>
#include <sys/stat.h>

#include <cstring>

#include "base/core_file.h"
#include "model/core/host_paths.h"
#include "model/core/mapped_path.h"
#include "shim/control/doctor.h"
#include "shim/supervise/crash_files.h"
#include "support.h"

namespace cctl::shim {
namespace {

const WallTime kEnded{Millis(1'700'000'000'000)};

CrashedProcess crashed(int pid = 42) {
  return {{"web", 0}, "1.0.0-rc.1", pid, 6, kEnded - Millis(60'000), kEnded};
}

bool fits(std::string_view pattern, std::string_view name, bool uses_pid = false) {
  return matchesCorePattern(pattern, uses_pid, crashed(), name);
}

std::string coreBytes(uint16_t type = ET_CORE) {
  std::string bytes(64, '\0');
  std::memcpy(bytes.data(), ELFMAG, SELFMAG);
  std::memcpy(&bytes[16], &type, sizeof type);
  return bytes;
}

template <typename T>
std::string bytesOf(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

// Of process 42, which ran /bin/worker until signal 6.
std::string coreWithNotes() {
  const auto note = [](uint32_t type, const std::string& content) {
    return bytesOf(Elf64_Nhdr{5, static_cast<uint32_t>(content.size()), type}) +
           std::string("CORE\0\0\0\0", 8) + content;
  };
  elf_prstatus status{};
  status.pr_pid = 42;
  status.pr_cursig = 6;
  const uint64_t mappings[] = {1, 4096, 0x1000, 0x2000, 0};
  const std::string notes = note(NT_PRSTATUS, bytesOf(status)) + note(NT_AUXV, "12345678") +
                            note(NT_FILE, bytesOf(mappings) + bytesOf("/bin/worker"));
  Elf64_Phdr part{};
  part.p_type = PT_NOTE;
  part.p_offset = sizeof(Elf64_Ehdr) + sizeof part;
  part.p_filesz = notes.size();
  std::string head = coreBytes();
  head.replace(offsetof(Elf64_Ehdr, e_phoff), 8, bytesOf(uint64_t{sizeof(Elf64_Ehdr)}));
  return head + bytesOf(part) + notes;
}

TEST_CASE(
    "cores: their notes are read, and none that is cut short or damaged names another program") {
  const Fd file(::memfd_create("core", MFD_CLOEXEC));
  const auto notesOf = [&](const std::string& bytes) {
    REQUIRE(::ftruncate(file.get(), 0) == 0);
    REQUIRE(::pwrite(file.get(), bytes.data(), bytes.size(), 0) == std::ssize(bytes));
    return readCoreNotes(file.get()).value_or(CoreNotes{});
  };
  const auto programOfCore = [&](const std::string& bytes) {
    notesOf(bytes);
    return readMappedFiles(file.get()).program;
  };
  const std::string whole = coreWithNotes();
  CHECK(notesOf(whole).pid == 42);
  CHECK(notesOf(whole).signal == 6);
  CHECK(programOfCore(whole) == "/bin/worker");
  for (size_t size = 0; size < whole.size(); ++size)
    CHECK(programOfCore(whole.substr(0, size)).empty());
  for (size_t at = 0; at < whole.find("/bin/worker"); ++at) {
    std::string damaged = whole;
    damaged[at] = '\xff';
    const std::string program = programOfCore(damaged);
    CHECK((program.empty() || program == "/bin/worker"));
  }
}

void put(const std::string& path, const std::string& bytes, WallTime at) {
  REQUIRE(replaceFile(path, bytes, 0600));
  const int64_t millis = at.time_since_epoch().count();
  const timespec time{millis / 1000, millis % 1000 * 1'000'000};
  const timespec times[2] = {time, time};
  REQUIRE(::utimensat(AT_FDCWD, path.c_str(), times, 0) == 0);
}

struct Instance {
  TempDir dir;
  std::string data = paths::dataDir(dir.path(), "web", 0);
  std::string kept = paths::coreDir(dir.path(), "web", 0);
  Instance() {
    REQUIRE(makeDirs(data));
    REQUIRE(makeDirs(kept));
  }
  std::string collect(const std::string& pattern, CrashedProcess process = crashed(),
                      bool uses_pid = false) {
    return collectCore(dir.path(), {pattern, uses_pid}, process);
  }
};

TEST_CASE("core_pattern: what the kernel makes of it for a process") {
  CHECK(fits("core", "core"));
  CHECK_FALSE(fits("core", "core.42"));
  CHECK(fits("core", "core.42", true));
  CHECK_FALSE(fits("core", "core", true));
  CHECK_FALSE(fits("core", "core.43", true));
  CHECK(fits("core.%p", "core.42"));
  CHECK(fits("core.%p", "core.42", true));  // %p is there already
  CHECK_FALSE(fits("core.%p", "core.421"));
  CHECK_FALSE(fits("core.%p", "core.142"));
  CHECK(fits("%e-%p-%t", "server-42-1700000000"));
  CHECK(fits("%e-%p-%t", "a-b-42-1700000000"));
  CHECK_FALSE(fits("%e-%p-%t", "server-43-1700000000"));
  CHECK(fits("core.%s.%u.%g.%h", "core.6.0.0.host1"));
  CHECK_FALSE(fits("core.%s.%u", "core.11.0"));
  CHECK(fits("core.%E.%P.%I.%i", "core.!usr!bin!x.4242.4242.42"));
  CHECK(fits("100%%.%p", "100%.42"));
  CHECK(fits("core.%p%", "core.42"));
  CHECK_FALSE(fits("core", ""));
}

TEST_CASE("core_pattern: a name made to be slow to match is not") {
  const std::string name(255, '.');
  CHECK_FALSE(fits("%e.%t.%h.%u.%g.%d.%c.%i.%I.%P.x", name));
}

TEST_CASE("names of kept cores, also of versions with dots") {
  const CoreName name{"1.0.0-rc.1", 42, kEnded};
  CHECK(coreFileName(name) == "core.1.0.0-rc.1.42.20231114T221320Z");
  const auto back = parseCoreFileName(coreFileName(name));
  REQUIRE(back);
  CHECK(back->version == name.version);
  CHECK(back->pid == 42);
  CHECK(back->at == kEnded);
  for (const char* other : {"core", "core.42", "core.1.0.42", "core.1.0.x.20231114T221320Z",
                            "core.42.20231114T221320Z", "core.1.42.20231114T221320", "x.1.2.3"})
    CHECK_MESSAGE(!parseCoreFileName(other), other);
}

TEST_CASE("a core is not that of a later process with its pid") {
  protocol::Event exit;
  exit.version = "1.0";
  exit.exit = protocol::ExitReport{};
  exit.exit->pid = 42;
  exit.exit->at = kEnded;
  exit.exit->uptime = Millis(60'000);
  CHECK(isCoreOf({"1.0", 42, kEnded - Millis(900)}, exit));  // names have whole seconds
  CHECK_FALSE(isCoreOf({"1.0", 42, kEnded - Millis(70'000)}, exit));
  CHECK_FALSE(isCoreOf({"1.1", 42, kEnded}, exit));
  CHECK_FALSE(isCoreOf({"1.0", 43, kEnded}, exit));
}

TEST_CASE("a core in the data directory is moved beside the instance") {
  Instance instance;
  put(instance.data + "/core", coreBytes(), kEnded);
  const std::string path = instance.collect("core");
  CHECK(path == instance.kept + "/core.1.0.0-rc.1.42.20231114T221320Z");
  CHECK(exists(path));
  CHECK_FALSE(exists(instance.data + "/core"));
  CHECK(instance.collect("core").empty());
}

TEST_CASE("a core where an absolute pattern says, or below the data directory") {
  Instance instance;
  put(instance.dir / "core.42", coreBytes(), kEnded);
  CHECK(instance.collect(instance.dir / "core.%p").find(instance.kept) == 0);
  REQUIRE(makeDirs(instance.data + "/cores"));
  put(instance.data + "/cores/x.43", coreBytes(), kEnded);
  CHECK(instance.collect("cores/%e", crashed(43), true).find(instance.kept) == 0);
}

TEST_CASE("what is no core of this process stays where it is") {
  Instance instance;
  put(instance.data + "/core", "the core business of this service, in words", kEnded);
  CHECK(instance.collect("core").empty());
  put(instance.data + "/core", coreBytes(ET_EXEC), kEnded);
  CHECK(instance.collect("core").empty());
  put(instance.data + "/core", coreBytes(), kEnded - Millis(100'000));  // of an earlier life
  CHECK(instance.collect("core").empty());
  put(instance.data + "/core", coreBytes(), kEnded + Millis(100'000));
  CHECK(instance.collect("core").empty());
  REQUIRE(::unlink((instance.data + "/core").c_str()) == 0);
  put(instance.dir / "elsewhere", coreBytes(), kEnded);
  REQUIRE(::symlink((instance.dir / "elsewhere").c_str(), (instance.data + "/core").c_str()) == 0);
  CHECK(instance.collect("core").empty());
  CHECK(instance.collect("|/usr/lib/systemd/systemd-coredump %P").empty());
  CHECK(instance.collect("@/run/cores.sock").empty());
  CHECK(instance.collect("").empty());
}

TEST_CASE("in a shared working directory, the core of another process stays") {
  Instance instance;
  put(instance.dir / "core", coreWithNotes(), kEnded);
  for (const int pid : {43, 42}) {
    CrashedProcess process = crashed(pid);
    process.working_dirs = {instance.dir.path()};
    CHECK(instance.collect("core", process).empty() == (pid != 42));
  }
}

TEST_CASE(
    "a crash report is kept under a name of ours, unless it is a link or of an earlier life") {
  Instance instance;
  const std::string path = instance.data + "/hs_err_pid42.log";
  put(instance.dir / "elsewhere", "text", kEnded);
  REQUIRE(::symlink((instance.dir / "elsewhere").c_str(), path.c_str()) == 0);
  CHECK(collectCrashReport(instance.dir.path(), crashed()).empty());
  put(path, "text", kEnded - Millis(100'000));
  CHECK(collectCrashReport(instance.dir.path(), crashed()).empty());
  put(path, "text", kEnded);
  const std::string name = "hs_err_pid42.1.0.0-rc.1.20231114T221320Z.log";
  CHECK(collectCrashReport(instance.dir.path(), crashed()) == instance.kept + "/" + name);
  CHECK(parseReportFileName(name).value_or(CoreName{}).version == "1.0.0-rc.1");
}

TEST_CASE("a mapped file is in the installed release, in a linked tree, or of the host") {
  CHECK(pathInRelease("/r/services/web/1.0/lib/a.so", "web", "1.0") == "lib/a.so");
  CHECK(pathInRelease("/r/services/web/instances/0/generations/3/release/a/b", "web", "1.0") ==
        "a/b");
  CHECK(pathInRelease("/r/services/web/instances/0/data/a", "web", "1.0").empty());
  CHECK(pathInRelease("/r/services/web/1.0.1/lib/a.so", "web", "1.0").empty());
}

TEST_CASE("the newest cores are kept, and nothing else is removed") {
  Instance instance;
  put(instance.kept + "/notes", "mine", kEnded - Millis(1'000'000));
  for (int i = 0; i < 8; ++i) {
    CrashedProcess process = crashed(100 + i);
    process.ended += Millis(i * 10'000);
    put(instance.data + "/core", coreBytes(), process.ended);
    CHECK_FALSE(instance.collect("core", process).empty());
  }
  const auto names = *listDir(instance.kept);
  CHECK(names.size() == kMaxCores + 1);
  CHECK(names.back() == "notes");
  CHECK(names.front().find(".103.") != std::string::npos);
}

TEST_CASE("of cores of one second the oldest goes, whatever their pids") {
  Instance instance;
  for (int i = 0; i <= static_cast<int>(kMaxCores); ++i) {
    CrashedProcess process = crashed(200 - i);
    process.ended += Millis(i * 10);
    put(instance.data + "/core", coreBytes(), process.ended);
    CHECK_FALSE(instance.collect("core", process).empty());
  }
  const auto names = *listDir(instance.kept);
  CHECK(names.size() == kMaxCores);
  CHECK(names.front().find(".195.") != std::string::npos);
  CHECK(names.back().find(".199.") != std::string::npos);
}

TEST_CASE("a request for a core cannot leave the core directory") {
  Instance instance;
  put(instance.kept + "/core.1", coreBytes(), kEnded);
  CHECK(openCore(instance.dir.path(), {{"web", 0}, "core.1"}));
  for (const char* name : {"", ".", "..", "../data/x", "/etc/passwd", ".hidden"})
    CHECK(openCore(instance.dir.path(), {{"web", 0}, name}).error().code == Code::kBadInput);
  CHECK(openCore(instance.dir.path(), {{"web", 0}, "core.2"}).error().code == Code::kNotFound);
  REQUIRE(::symlink("/etc/passwd", (instance.kept + "/core.3").c_str()) == 0);
  CHECK_FALSE(openCore(instance.dir.path(), {{"web", 0}, "core.3"}));
  REQUIRE(::mkfifo((instance.kept + "/core.4").c_str(), 0600) == 0);
  CHECK_FALSE(openCore(instance.dir.path(), {{"web", 0}, "core.4"}));
}

TEST_CASE("core_pattern is read as the kernel has it") {
  TempDir proc;
  REQUIRE(makeDirs(proc / "sys/kernel"));
  CHECK_FALSE(readCorePattern(proc.path()).writes());
  REQUIRE(replaceFile(proc / "sys/kernel/core_pattern", "|/usr/share/apport/apport %p\n"));
  REQUIRE(replaceFile(proc / "sys/kernel/core_uses_pid", "1\n"));
  const CorePattern pattern = readCorePattern(proc.path());
  CHECK(pattern.text == "|/usr/share/apport/apport %p");
  CHECK(pattern.piped());
  CHECK(pattern.uses_pid);
}

TEST_CASE("ip_local_port_range") {
  CHECK(parseLocalPortRange("32768\t60999") == std::pair(32768, 60999));
  for (const char* text : {"", "32768", "x\ty", "60999\t32768", "0\t1", "1\t70000", "\t"})
    CHECK_MESSAGE(parseLocalPortRange(text) == std::pair(0, 0), text);
}

}  // namespace
}  // namespace cctl::shim
