// Finds passwords by the words around them, and replaces them with {{secret.NAME}}.
#pragma once

#include <map>
#include <set>
#include <string>

#include "model/compose/project.h"

namespace cctl::compose {

bool isPassword(std::string_view name, std::string_view value);

class Secrets {
 public:
  // `reserved` are names that the cluster defines itself.
  Secrets(const Project& project, std::set<std::string> reserved);

  // Each gives a template that renders as its argument.
  std::string variable(const std::string& name, const std::string& value);
  Words command(const Words& words);
  std::string wholeFile(const std::string& name, const std::string& content);

  bool appearIn(const std::string& text) const;
  const SecretValues& values() const { return used_; }
  // The names of the passwords that were too short to be secrets, since the last call.
  std::set<std::string> takeTooShort() { return std::exchange(too_short_, {}); }

 private:
  using Spans = std::map<size_t, size_t>;  // lengths by offset

  Spans find(const std::string& text, size_t from) const;
  std::string replace(const std::string& name, const std::string& text, size_t from);
  std::string tagFor(const std::string& name, const std::string& value);

  std::map<std::string, std::string> known_;  // names by value
  std::set<std::string> common_;  // words that are passwords only where the context says so
  std::set<std::string> taken_;
  std::set<std::string> too_short_;
  SecretValues used_;
};

}  // namespace cctl::compose
