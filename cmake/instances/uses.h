// Function templates that use a type as the product usually does. Naming one makes the compiler
// generate those members into the precompiled header (see ../speed.cmake). Nothing calls them.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/result.h"

namespace common_instances {

template <typename T>
void useValue(T& value, const T& other) {
  if constexpr (std::is_default_constructible_v<T>) value = T();
  value = T(std::move(value));
  if constexpr (std::is_copy_constructible_v<T>) {
    value = T(other);
    value = other;
  }
}

// A result as a caller sees it, with CCTL_TRY.
template <typename T>
cctl::Result<void> useResult(cctl::Result<T>& result, const cctl::Result<T>& other) {
  std::destroy_at(&result);
  if (!result || !other.has_value()) return std::unexpected(std::move(result).error());
  if (!other) return cctl::fail(result.error().message.empty() ? other.error() : result.error());
  if constexpr (!std::is_void_v<T>) {
    (void)(&*result == &*other);
    (void)(result.operator->() == other.operator->());
  }
  return {};
}

// A result as the function that returns it sees it.
template <typename T>
cctl::Result<T> returnResult(T& value, cctl::Result<T>& other) {
  if (!other) return cctl::fail(other.error());
  if constexpr (std::is_copy_constructible_v<T>) {
    if (other.has_value()) return std::move(other).value_or(T(value));
    if (other.has_value()) return value;
  }
  if (other.has_value()) return std::move(other);
  return std::move(value);
}

template <typename T>
void useOptional(std::optional<T>& optional, const std::optional<T>& other, T& value) {
  useValue(optional, other);
  optional = std::optional<T>(std::nullopt);
  optional = std::optional<T>(value);
  optional = std::optional<T>(*other);
  optional = std::optional<T>(std::move(value));
  optional = *other;
  if (other && other.has_value()) optional.reset();
  value = other.value_or(T());
  (void)(optional.operator->() == other.operator->());
}

template <typename Container>
void useContainer(Container& container, const Container& other) {
  useValue(container, other);
  for (auto& element : container) (void)element;
  for (const auto& element : other) (void)element;
  if (other.empty() || other.size() == 1) container.clear();
}

template <typename T>
void useVector(std::vector<T>& vector, const std::vector<T>& other) {
  useContainer(vector, other);
  vector = std::vector<T>{other.front(), other.back(), other[0], vector.front(), vector[0]};
  vector.push_back(other[0]);
  vector.push_back(std::move(vector.back()));
}

template <typename T>
void useSet(std::set<T>& set, const std::set<T>& other, T& value) {
  useContainer(set, other);
  set = std::set<T>{value};
  set.insert(value);
  if (other.contains(value)) set.erase(value);
  set.insert(std::move(value));
}

template <typename Key, typename T>
void useMap(std::map<Key, T>& map, const std::map<Key, T>& other, const Key& key) {
  useContainer(map, other);
  if constexpr (std::is_default_constructible_v<T>) (void)map[key];
  if (other.contains(key) && other.find(key) != other.end()) (void)other.find(key)->second;
  if (map.find(key) != map.end()) (void)map.find(key)->second;
  (void)(&map.at(key) == &other.at(key));
}

template <typename Signature>
void useFunction(std::function<Signature>& function, const std::function<Signature>& other) {
  useValue(function, other);
  if (other) function = nullptr;
  (void)&std::function<Signature>::operator();
}

// An argument of a message. It is an rvalue, a variable or a constant, and may have a neighbor.
template <typename T>
void useArgument(T& value, const T& other, const std::string& text) {
  (void)cctl::fail(cctl::Code::kError, "{}", std::move(value));
  (void)cctl::fail(cctl::Code::kError, "{}", value);
  (void)cctl::fail(cctl::Code::kError, "{}", other);
  (void)cctl::fail(cctl::Code::kError, "{}{}", other, text);
  (void)cctl::fail(cctl::Code::kError, "{}{}", other, std::string());
  (void)cctl::fail(cctl::Code::kError, "{}{}", text, other);
}

template <typename... Functions>
void mention(Functions*...) {}

template <typename... T>
void values() {
  mention(&useValue<T>...);
}

template <typename... T>
void results() {
  mention(&useResult<T>...);
}

template <typename... T>
void returnedResults() {
  mention(&useResult<T>..., &returnResult<T>...);
}

template <typename... T>
void optionals() {
  mention(&useOptional<T>...);
}

// Containers that the code mostly reads.
template <typename... Container>
void containers() {
  mention(&useContainer<Container>...);
}

template <typename... T>
void vectors() {
  mention(&useVector<T>...);
}

template <typename... T>
void sets() {
  mention(&useSet<T>...);
}

template <typename Key, typename... T>
void maps() {
  mention(&useMap<Key, T>...);
}

template <typename... T>
void arguments() {
  mention(&useArgument<T>...);
}

template <typename... Signature>
void functions() {
  mention(&useFunction<Signature>...);
}

}  // namespace common_instances
