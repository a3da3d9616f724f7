#include "shim/releases/defined_versions.h"

#include <elf.h>

#include <cstring>

namespace cctl::shim {
namespace {

template <typename Record>
std::optional<Record> elfRecordAt(std::string_view file, uint64_t at) {
  if (at > file.size() || file.size() - at < sizeof(Record)) return std::nullopt;
  Record record{};
  std::memcpy(&record, file.data() + at, sizeof record);
  return record;
}

// The records are the same for 32 and 64 bits.
std::optional<std::set<std::string>> namesOfVersions(std::string_view table,
                                                     std::string_view strings) {
  std::set<std::string> names;
  for (uint64_t at = 0;;) {
    const auto version = elfRecordAt<Elf64_Verdef>(table, at);
    const auto name =
        version ? elfRecordAt<Elf64_Verdaux>(table, at + version->vd_aux) : std::nullopt;
    if (!name || name->vda_name >= strings.size()) return std::nullopt;
    const std::string_view text = strings.substr(name->vda_name);
    names.emplace(text.substr(0, text.find('\0')));
    if (version->vd_next == 0) return names;
    at += version->vd_next;
  }
}

template <typename Header, typename Section>
std::optional<std::set<std::string>> versionsInSections(std::string_view file) {
  const auto header = elfRecordAt<Header>(file, 0);
  if (!header) return std::nullopt;
  const auto section = [&](uint64_t index) {
    return elfRecordAt<Section>(file, header->e_shoff + index * sizeof(Section));
  };
  for (uint64_t index = 0; index < header->e_shnum; ++index) {
    const auto table = section(index);
    if (!table || table->sh_type != SHT_GNU_verdef) continue;
    const auto strings = section(table->sh_link);
    if (!strings || table->sh_offset > file.size() || strings->sh_offset > file.size()) break;
    return namesOfVersions(file.substr(table->sh_offset, table->sh_size),
                           file.substr(strings->sh_offset, strings->sh_size));
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::set<std::string>> versionsDefinedBy(std::string_view library) {
  if (library.size() < EI_NIDENT || !library.starts_with(ELFMAG)) return std::nullopt;
  return library[EI_CLASS] == ELFCLASS64 ? versionsInSections<Elf64_Ehdr, Elf64_Shdr>(library)
                                         : versionsInSections<Elf32_Ehdr, Elf32_Shdr>(library);
}

}  // namespace cctl::shim
