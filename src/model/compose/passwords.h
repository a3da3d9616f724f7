// Guesses from names and from the words around a value whether it is a password.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace cctl::compose {

using Spans = std::map<size_t, size_t>;  // lengths by offset; they may overlap

// As in the name of an option or a variable.
bool isSettingChar(char c);

bool isPassword(std::string_view name, std::string_view value);
// Whether it is plain from the value that it reveals nothing, as with a port or a log level.
bool isHarmless(std::string_view name, std::string_view value);
// As DB_USER and APP_VERSION do.
bool namesSomething(std::string_view variable);
// Whether it is unlikely to stand in a text by chance.
bool isDistinctive(std::string_view value);

// Those that a name, an option or the form of a URL announces.
Spans findPasswords(const std::string& text);
// Where `password` stands by itself, and is no part of a name or a path.
Spans findWord(const std::string& text, const std::string& password);

}  // namespace cctl::compose
