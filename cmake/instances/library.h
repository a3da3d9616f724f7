// Uses the library templates that most units use, so that the precompiled header contains their
// instances (see ../speed.cmake). Nothing calls these functions.
#pragma once

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <mutex>
#include <nlohmann/json.hpp>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace common_instances {

inline void useJson(const std::string& text, nlohmann::json& out, const nlohmann::json& in) {
  out = nlohmann::json::parse(text);
  out = {{"a", text}, {"b", 1}, {"c", true}, {"d", size_t{1}}, {"e", 1.0}, {"f", int64_t{1}}};
  out = {in.at(text), in.contains(text), in[0], in == out, *in.find(text)};
  out = {in.value(text, text), in.value(text, 0), in.value(text, false)};
  out = {in.get<int64_t>(), in.get<uint64_t>(), in.get<std::vector<std::string>>()};
  out = {nlohmann::json::array(), nlohmann::json::object()};
  out[text] = in.dump();
  out.erase(text);
  for (const auto& item : in.items()) out.push_back(item.key());
  for (const auto& item : in) out.push_back(item);
}

// Each length of a string literal is a type of its own.
template <size_t Size>
void useLiteral(nlohmann::json& json, const nlohmann::json& other, const char (&literal)[Size]) {
  json = literal;
  json = {{literal, other}};
  (void)(json.find(literal) == json.end() || other.find(literal) == other.end());
  (void)other.contains(literal);
}

template <size_t... Size>
void useLiterals(std::index_sequence<Size...>) {
  ((void)&useLiteral<Size + 3>, ...);
}

inline void useJsonValues(nlohmann::json& json, const std::vector<std::string>& texts,
                          const std::map<std::string, std::string>& map, const char* const& pointer,
                          const std::string_view& view, const bool& flag, const int& number) {
  useLiterals(std::make_index_sequence<12>());
  json = {texts, map, pointer, view, flag, number};
  json["key"].push_back({"key", 1});
}

inline bool useText(std::string& text, const std::string& other, std::string_view view) {
  text = "text";
  text = "a" + other + "b" + other + 'c' + (other + "d") + std::exchange(text, std::string());
  text = other + ("e" + std::to_string(1)) + (other + other);
  view.remove_prefix(view.find('a') + view.find_first_of("a") + text.find("a") + text.rfind('a'));
  return view.substr(1).empty() || view == other || view == "a" || view.starts_with("a") ||
         view.starts_with('a') || view.ends_with("a") || text.starts_with("a") ||
         text.starts_with(view) || text.starts_with('a') || text.ends_with("a") ||
         text.begin() == text.end() || view.begin() == view.end();
}

inline bool useTimes(std::mutex& mutex, std::chrono::milliseconds time) {
  const std::unique_lock lock(mutex);
  const auto now = std::chrono::steady_clock::now();
  return std::min(2 * time, std::max(time, time + std::chrono::milliseconds(1))) == time ||
         now + time < now || now - now >= time;
}

inline std::string useContainers(const std::string& text, const std::vector<std::string>& texts) {
  std::vector<std::string> list{text};
  list = texts;
  list.push_back(text);
  list.emplace_back();
  list.insert(list.end(), texts.begin(), texts.end());
  list.insert(list.begin(), text);
  list.erase(list.begin(), list.erase(list.begin()));
  list = {text};
  list = std::vector<std::string>(texts.begin(), texts.end());
  if (list == texts || std::ranges::find(texts, text) != texts.end()) list.pop_back();
  std::sort(list.begin(), list.end());
  std::set<std::string> set{text};
  set.insert(text);
  set.erase(text);
  set = std::set<std::string>(set);
  std::map<std::string, std::string> strings;
  strings[text] = text;
  strings.emplace(text, text);
  strings = std::map<std::string, std::string>(strings);
  std::map<std::string, int> numbers;
  numbers[text] = 1;
  numbers = std::map<std::string, int>(numbers);
  return fmt::format("{} {} {} {}", text, 1, list.size(), fmt::join(list, ",")) +
         fmt::format("{}", fmt::join(texts, ","));
}

}  // namespace common_instances
