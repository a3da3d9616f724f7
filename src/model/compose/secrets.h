// Replaces the values of .env files, and other passwords, with {{secret.NAME}}.
//
// A secret is named after the variable that its value came from. A password that is written out,
// as in a config file, refers to the variable that has the same value.
#pragma once

#include <map>
#include <set>
#include <string>

#include "model/compose/passwords.h"
#include "model/compose/project.h"

namespace cctl::compose {

struct FileTemplate {
  std::string text;
  bool has_tags = false;   // otherwise `text` is the file itself
  bool is_hidden = false;  // all of the file is in secrets
};

class Secrets {
 public:
  // `reserved` are names that the cluster defines itself.
  Secrets(const Project& project, std::set<std::string> reserved);

  // Each takes marked text, and gives a template that renders as its plain text.
  std::string variable(const std::string& name, const std::string& value);
  Words command(const Words& words);
  FileTemplate file(const std::string& name, const std::string& content, bool is_secret);

  // The variables whose passwords stand in a plain text.
  std::set<std::string> passwordsIn(const std::string& text) const;
  const SecretValues& values() const { return used_; }
  // What the user should know of the calls since the last one.
  std::set<std::string> takeNotes() { return std::exchange(notes_, {}); }

 private:
  void learn(const std::string& name, const std::string& value);
  bool isPrivate(const std::string& name, const std::string& value) const;
  Origins variablesIn(const std::string& marked, const Spans& announced, size_t from);
  std::string chooseName(const std::string& value, std::string_view before);
  std::string replace(const std::string& name, const std::string& marked, size_t from);
  std::string replaceAll(const std::string& name, const std::string& marked);
  std::string withTags(const std::string& text, const Origins& origins, size_t from);
  std::string tagFor(const std::string& name, const std::string& value);

  std::map<std::string, std::set<std::string>> known_;  // the names of each password
  std::set<std::string> public_;                        // the names of the project and its services
  std::set<std::string> common_;  // words that are passwords only where the context says so
  std::set<std::string> hidden_;  // values of env files that make a config file a secret
  std::set<std::string> taken_;
  std::set<std::string> notes_;
  std::map<std::pair<std::string, std::string>, std::string> tags_;  // by name and value
  SecretValues used_;
};

}  // namespace cctl::compose
