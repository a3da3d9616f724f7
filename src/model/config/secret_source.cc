#include "model/config/secret_source.h"

#include <algorithm>

namespace cctl {

std::string SecretSource::text() const {
  if (kind == Kind::kEntry) {
    std::vector<std::string> texts;
    for (const SecretSource& one : collections)
      if (std::ranges::count(texts, one.text()) == 0) texts.push_back(one.text());
    return fmt::format("{}", fmt::join(texts, " or "));
  }
  if (kind == Kind::kCommand) return fmt::format("command `{}`", fmt::join(command, " "));
  return fmt::format("{} {}", kind == Kind::kEnv ? "environment variable" : "file", name);
}

bool SecretSource::differsByHost() const {
  const auto has_tag = [](const std::string& text) {
    return text.contains(kHostTag) || text.contains(kHostAddressTag);
  };
  return has_tag(name) || std::ranges::any_of(command, has_tag) ||
         std::ranges::any_of(collections, &SecretSource::differsByHost);
}

SecretSource SecretSource::forHost(const std::string& host, const std::string& address) const {
  const auto fill = [&](std::string& text) {
    for (const auto& [tag, value] :
         {std::pair(kHostTag, host), std::pair(kHostAddressTag, address)})
      for (size_t at = text.find(tag); at != std::string::npos; at = text.find(tag, at))
        text.replace(at, tag.size(), value);
  };
  SecretSource own = *this;
  fill(own.name);
  std::ranges::for_each(own.command, fill);
  for (SecretSource& one : own.collections) one = one.forHost(host, address);
  return own;
}

std::string secretKeyOf(const std::string& name, const std::string& host) {
  return name + "@" + host;
}

std::string nameInSecretKey(const std::string& key) { return key.substr(0, key.find('@')); }

std::string hostInSecretKey(const std::string& key) {
  const size_t at = key.find('@');
  return at == std::string::npos ? "" : key.substr(at + 1);
}

SecretValues secretsOnHost(const SecretValues& values, const std::string& host) {
  SecretValues own;
  for (const auto& [key, value] : values)  // "NAME@HOST" comes after "NAME"
    if (const std::string owner = hostInSecretKey(key); owner.empty() || owner == host)
      own[nameInSecretKey(key)] = value;
  return own;
}

}  // namespace cctl
