#include "release/debug_link.h"

#include <elf.h>
#include <fmt/format.h>

#include <cstring>
#include <string_view>

#include "base/read_at.h"

namespace cctl::release {
namespace {

// Empty for one that is too large to be a name, a note or the table of names.
std::string smallSection(int fd, const Elf64_Shdr& section) {
  if (section.sh_size > (1U << 20)) return {};
  return readBytesAt(fd, section.sh_offset, section.sh_size).value_or("");
}

// The note has a header, the name "GNU", and the ID.
std::string buildIdOfNote(std::string_view note) {
  constexpr size_t kIdAt = sizeof(Elf64_Nhdr) + 4;
  Elf64_Nhdr header{};
  if (note.size() < kIdAt) return {};
  std::memcpy(&header, note.data(), sizeof header);
  std::string hex;
  for (const char byte : note.substr(kIdAt, header.n_descsz))
    hex += fmt::format("{:02x}", static_cast<unsigned char>(byte));
  return hex;
}

}  // namespace

DebugLink readDebugLink(int fd) {
  DebugLink link;
  const auto file = readValueAt<Elf64_Ehdr>(fd, 0);
  if (!file || std::memcmp(file->e_ident, ELFMAG, SELFMAG) != 0 ||
      file->e_ident[EI_CLASS] != ELFCLASS64)
    return link;
  const auto header = [&](size_t index) {
    return readValueAt<Elf64_Shdr>(fd, file->e_shoff + index * sizeof(Elf64_Shdr))
        .value_or(Elf64_Shdr{});
  };
  const std::string names = smallSection(fd, header(file->e_shstrndx));
  for (size_t i = 0; i < file->e_shnum; ++i) {
    const Elf64_Shdr section = header(i);
    if (section.sh_name >= names.size() || section.sh_type == SHT_NOBITS) continue;
    const std::string_view name = names.c_str() + section.sh_name;
    if (name == ".note.gnu.build-id") link.build_id = buildIdOfNote(smallSection(fd, section));
    if (name == ".gnu_debuglink") link.file_name = smallSection(fd, section).c_str();
    if (name == ".debug_info" || name == ".zdebug_info") link.has_debug_info = true;
  }
  return link;
}

}  // namespace cctl::release
