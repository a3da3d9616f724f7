#include "base/escape.h"

#include <nlohmann/json.hpp>

#include "base/json.h"

namespace cctl {
namespace {

// A parser normalizes literal line ends, and in an attribute also tabs.
std::string_view xmlEntityOf(char c) {
  switch (c) {
    case '&':
      return "&amp;";
    case '<':
      return "&lt;";
    case '>':
      return "&gt;";
    case '"':
      return "&quot;";
    case '\'':
      return "&apos;";
    case '\t':
      return "&#9;";
    case '\n':
      return "&#10;";
    case '\r':
      return "&#13;";
    default:
      return {};
  }
}

}  // namespace

std::string xmlEscaped(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (const std::string_view entity = xmlEntityOf(c); !entity.empty())
      escaped += entity;
    else
      escaped += c;
  }
  return escaped;
}

std::string jsonEscaped(std::string_view text, bool only_ascii) {
  const std::string quoted =
      Json(std::string(text)).dump(-1, ' ', only_ascii, Json::error_handler_t::replace);
  return quoted.substr(1, quoted.size() - 2);
}

}  // namespace cctl
