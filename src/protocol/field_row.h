// The type of a row in generation_fields.h.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/core/takes.h"
#include "protocol/generation_spec.h"

namespace cctl::protocol::fields {

enum class Content {
  kPlain,
  kRendered,  // its texts may hold endpoints, secrets or `tmp_dir`
  kSource,    // it records what those texts were rendered from, and is stored with them
};

constexpr std::string_view kUnnamed;   // a plan says "settings" if it has nothing else to say
constexpr std::string_view kInDetail;  // see ops/core/difference.cc

using Texts = std::vector<std::string*>;

struct Row {
  Takes takes;
  std::string_view name;
  Content content;
  const char* tag;  // its address differs for each field
  bool (*is_same)(const GenerationSpec&, const GenerationSpec&);
  void (*copy)(GenerationSpec& to, const GenerationSpec& from);
  // These two are for kRendered.
  void (*copy_texts)(GenerationSpec& to, const GenerationSpec& from);
  void (*add_texts)(GenerationSpec&, Texts&);
};

// The texts in each type of field.
struct TextsOf {
  static void add(auto& /*other*/, Texts& /*texts*/) {}
  static void add(std::string& text, Texts& texts) { texts.push_back(&text); }
  static void add(ConfigFile& file, Texts& texts) { add(file.content, texts); }
  static void add(TimedCommand& command, Texts& texts) { add(command.argv, texts); }
  static void add(Probe& probe, Texts& texts) { add(probe.argv, texts); }
  static void add(Liveness& live, Texts& texts) { add(live.probe, texts); }
  static void add(BackupSpec& backup, Texts& texts) {
    add(backup.dump, texts);
    add(backup.load, texts);
  }
  static void add(std::map<std::string, std::string>& env, Texts& texts) {
    for (auto& [name, value] : env) add(value, texts);
  }
  template <typename T>
  static void add(std::optional<T>& part, Texts& texts) {
    if (part) add(*part, texts);
  }
  template <typename T>
  static void add(std::vector<T>& parts, Texts& texts) {
    for (T& part : parts) add(part, texts);
  }

  // The periods of a check stay, because its generation may have older defaults.
  template <typename T>
  static void copy(T& to, const T& from) {
    to = from;
  }
  static void copy(Probe& to, const Probe& from) {
    if (to.kind == from.kind) to.argv = from.argv;
  }
  static void copy(Liveness& to, const Liveness& from) { copy(to.probe, from.probe); }
  template <typename T>
  static void copy(std::optional<T>& to, const std::optional<T>& from) {
    if (to && from) copy(*to, *from);
  }
};

template <auto kMember>
inline char tag_of_field = 0;

template <auto kMember>
constexpr Row row(Takes takes, std::string_view name, Content content = Content::kPlain) {
  using Spec = GenerationSpec;
  return {takes,
          name,
          content,
          &tag_of_field<kMember>,
          [](const Spec& a, const Spec& b) { return a.*kMember == b.*kMember; },
          [](Spec& to, const Spec& from) { to.*kMember = from.*kMember; },
          [](Spec& to, const Spec& from) { TextsOf::copy(to.*kMember, from.*kMember); },
          [](Spec& spec, Texts& texts) { TextsOf::add(spec.*kMember, texts); }};
}

template <size_t>
struct AnyField {
  template <typename T>
  explicit(false) operator T() const;
};

// Whether GenerationSpec has at least one field for each index.
template <size_t... kIndexes>
constexpr bool hasFields(std::index_sequence<kIndexes...> /*indexes*/) {
  return requires { GenerationSpec{AnyField<kIndexes>()...}; };
}

template <size_t kCount>
constexpr bool hasEachFieldOnce(const std::array<Row, kCount>& rows) {
  return hasFields(std::make_index_sequence<kCount>()) &&
         !hasFields(std::make_index_sequence<kCount + 1>()) &&
         std::ranges::all_of(rows, [&](const Row& one) {
           return std::ranges::count(rows, one.tag, &Row::tag) == 1;
         });
}

}  // namespace cctl::protocol::fields
