#include "shim/container/name_files.h"

#include <fcntl.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <cerrno>
#include <set>

#include "base/file.h"
#include "base/split.h"
#include "shim/container/layout.h"

namespace cctl::shim {
namespace {

constexpr Millis kResolvConfCheckEvery{2'000};

// A program that reads it meanwhile never finds it empty.
Result<void> overwriteNameFile(const char* path, const std::string& text) {
  CCTL_TRY(const Fd file, openFile(path, O_WRONLY | O_CREAT));
  CCTL_CHECK(writeAll(file.get(), text));
  if (::ftruncate(file.get(), static_cast<off_t>(text.size())) != 0) return failErrno(errno, path);
  return {};
}

}  // namespace

std::vector<std::string_view> wordsBeforeComment(std::string_view line) {
  std::vector<std::string_view> words = splitAt(line.substr(0, line.find('#')), " \t\r");
  std::erase(words, std::string_view());
  return words;
}

std::vector<std::pair<std::string, std::string>> ownNames(const ContainerOrder& order) {
  std::vector<std::pair<std::string, std::string>> names;
  for (const ContainerLink& link : order.links)
    for (const std::string& name : link.names) names.emplace_back(name, link.address);
  names.emplace_back(order.hostname, layout::kInnerAddress);
  for (const std::string& name : order.aliases) names.emplace_back(name, layout::kInnerAddress);
  if (!order.service.empty()) names.emplace_back(order.service, layout::kInnerAddress);
  if (!order.host_address.empty()) names.emplace_back(kNameOfHost, order.host_address);
  return names;
}

std::string privateHosts(const ContainerOrder& order, std::string_view of_host) {
  std::string text = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n";
  std::set<std::string, std::less<>> own;
  for (const auto& [name, address] : ownNames(order))
    if (own.insert(name).second) text += fmt::format("{} {}\n", address, name);
  for (const std::string_view line : splitAt(of_host, "\n")) {
    std::vector<std::string_view> words = wordsBeforeComment(line);
    std::erase_if(words, [&](std::string_view name) { return own.contains(name); });
    if (words.size() > 1 && !words[0].starts_with("127.") && !words[0].contains(':'))
      text += fmt::format("{}\n", fmt::join(words, " "));
  }
  return text;
}

std::string privateResolvConf(std::string_view of_host, bool has_links) {
  std::string text = fmt::format("nameserver {}\n", layout::kResolver);
  for (const std::string_view line : splitAt(of_host, "\n"))
    if (const auto words = wordsBeforeComment(line); words.size() > 1 && words[0] != "nameserver")
      text += fmt::format("{}\n", fmt::join(words, " "));
  // With 0, a link's name is tried before the search domains. musl would then never search. It
  // takes the first value of a line, and finds the links in /etc/hosts; others take the last.
  const auto has = [&](const char* part) { return text.contains(part); };
  if (has_links && (has("\nsearch ") || has("\ndomain ")) && !has("ndots:"))
    text += "options ndots:1 ndots:0\n";
  return text;
}

Result<void> writeNameFiles(const ContainerOrder& order) {
  const std::string hosts = readFile("/etc/hosts").value_or("");
  const std::string resolvers = readFile(kHostResolvConf).value_or("");
  const bool is_private = order.private_network;
  CCTL_CHECK(overwriteNameFile(layout::kHostname, order.hostname + "\n"));
  CCTL_CHECK(overwriteNameFile(
      layout::kHosts, is_private ? privateHosts(order, hosts)
                                 : fmt::format("{}\n127.0.1.1 {}\n", hosts, order.hostname)));
  return overwriteNameFile(
      layout::kResolvConf,
      is_private ? privateResolvConf(resolvers, !order.links.empty()) : resolvers);
}

ResolvConfFollower::ResolvConfFollower() : copied_(readFile(kHostResolvConf).value_or("")) {}

// A missing or empty file is usually being replaced.
Deadline ResolvConfFollower::follow() {
  const std::string text = readFile(kHostResolvConf).value_or("");
  if (!text.empty() && text != copied_ && overwriteNameFile(layout::kResolvConf, text))
    copied_ = text;
  return Deadline::in(kResolvConfCheckEvery);
}

}  // namespace cctl::shim
