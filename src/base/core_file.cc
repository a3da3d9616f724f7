#include "base/core_file.h"

#include <elf.h>
#include <sys/procfs.h>

#include <array>
#include <climits>
#include <cstring>
#include <set>
#include <string_view>

#include "base/read_at.h"

namespace cctl {
namespace {

constexpr int kMostCoreNotes = 16;  // those of the process follow the first one of a thread
constexpr uint64_t kLongestFileNote = 4U << 20;  // the kernel's own limit
constexpr uint64_t kLongestAuxiliaryVector = 4096;

struct NoteContent {
  uint64_t offset;
  uint64_t size;
};

std::optional<NoteContent> findCoreNote(int fd, uint32_t type) {
  const auto padded = [](uint64_t size) { return (size + 3) / 4 * 4; };
  const auto file = isCoreFile(fd) ? readValueAt<Elf64_Ehdr>(fd, 0) : std::nullopt;
  const auto part = file ? readValueAt<Elf64_Phdr>(fd, file->e_phoff) : std::nullopt;
  if (!part || part->p_type != PT_NOTE) return std::nullopt;
  uint64_t at = part->p_offset;
  for (int i = 0; i < kMostCoreNotes && at - part->p_offset < part->p_filesz; ++i) {
    const auto note = readValueAt<Elf64_Nhdr>(fd, at);
    if (!note) break;
    at += sizeof *note + padded(note->n_namesz);
    if (note->n_type == type) return NoteContent{at, note->n_descsz};
    at += padded(note->n_descsz);
  }
  return std::nullopt;
}

template <typename T>
std::optional<T> coreNoteAs(int fd, uint32_t type) {
  const auto note = findCoreNote(fd, type);
  return note ? readValueAt<T>(fd, note->offset) : std::nullopt;
}

// Empty if the note is missing, cut short or too long.
std::string coreNoteBytes(int fd, uint32_t type, uint64_t longest) {
  const auto note = findCoreNote(fd, type);
  if (!note || note->size > longest) return {};
  return readBytesAt(fd, note->offset, note->size).value_or("");
}

uint64_t wordOfNote(std::string_view note, size_t index) {
  uint64_t word = 0;
  std::memcpy(&word, note.data() + index * sizeof word, sizeof word);
  return word;
}

// The address at which the program began. 0 if the core does not say.
uint64_t entryPointOfCore(int fd) {
  const std::string pairs = coreNoteBytes(fd, NT_AUXV, kLongestAuxiliaryVector);
  for (size_t i = 0; i + 2 <= pairs.size() / sizeof(uint64_t); i += 2)
    if (wordOfNote(pairs, i) == AT_ENTRY) return wordOfNote(pairs, i + 1);
  return 0;
}

}  // namespace

bool isCoreFile(int fd) {
  const auto magic = readValueAt<std::array<char, SELFMAG>>(fd, 0);
  return magic && std::memcmp(magic->data(), ELFMAG, SELFMAG) == 0 &&
         readValueAt<uint16_t>(fd, EI_NIDENT) == ET_CORE;
}

std::optional<CoreNotes> readCoreNotes(int fd) {
  const auto thread = coreNoteAs<elf_prstatus>(fd, NT_PRSTATUS);
  if (!thread) return std::nullopt;
  const auto process = coreNoteAs<elf_prpsinfo>(fd, NT_PRPSINFO);
  const int pid = process ? process->pr_pid : thread->pr_pid;
  if (pid <= 0) return std::nullopt;
  return CoreNotes{pid, thread->pr_cursig};
}

// The segments are written in order. A core with very many of them ends with a section header.
uint64_t fullCoreSize(int fd) {
  if (!isCoreFile(fd)) return 0;
  const auto file = readValueAt<Elf64_Ehdr>(fd, 0);
  if (!file || file->e_phnum == 0) return sizeof(Elf64_Ehdr);
  if (file->e_phnum == PN_XNUM) return file->e_shoff + sizeof(Elf64_Shdr);
  const uint64_t headers_end = file->e_phoff + file->e_phnum * sizeof(Elf64_Phdr);
  const auto last = readValueAt<Elf64_Phdr>(fd, headers_end - sizeof(Elf64_Phdr));
  return last ? last->p_offset + last->p_filesz : headers_end;
}

// The note has a count, the size of a page, three words for each mapping, and then their paths.
MappedFiles readMappedFiles(int fd) {
  constexpr std::string_view kDeleted = " (deleted)";
  const std::string note = coreNoteBytes(fd, NT_FILE, kLongestFileNote);
  const size_t words = note.size() / sizeof(uint64_t);
  if (words < 2 || wordOfNote(note, 0) > (words - 2) / 3) return {};
  const size_t count = wordOfNote(note, 0);
  const uint64_t entry = entryPointOfCore(fd);
  std::string_view rest = std::string_view(note).substr((2 + 3 * count) * sizeof(uint64_t));
  std::string_view program;
  std::set<std::string_view> paths;
  for (size_t i = 0; i < count; ++i) {
    const size_t end = rest.find('\0');
    if (end == std::string_view::npos) return {};
    std::string_view path = rest.substr(0, end);
    rest.remove_prefix(end + 1);
    if (!path.starts_with('/') || path.size() >= PATH_MAX) continue;
    if (path.ends_with(kDeleted)) path.remove_suffix(kDeleted.size());
    // With an unlimited stack, the libraries lie below the program.
    if (program.empty() ||
        (wordOfNote(note, 2 + 3 * i) <= entry && entry < wordOfNote(note, 3 + 3 * i)))
      program = path;
    paths.insert(path);
  }
  return {std::string(program), std::vector<std::string>(paths.begin(), paths.end())};
}

}  // namespace cctl
