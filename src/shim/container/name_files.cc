#include "shim/container/name_files.h"

#include <fcntl.h>
#include <fmt/ranges.h>

#include <set>

#include "base/file.h"
#include "base/split.h"
#include "shim/container/layout.h"

namespace cctl::shim {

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
    if (words.size() > 1 && !words[0].starts_with("127.") &&
        words[0].find(':') == std::string_view::npos)
      text += fmt::format("{}\n", fmt::join(words, " "));
  }
  return text;
}

std::string privateResolvConf(std::string_view of_host) {
  std::string text = fmt::format("nameserver {}\n", layout::kResolver);
  for (const std::string_view line : splitAt(of_host, "\n"))
    if (const auto words = wordsBeforeComment(line); words.size() > 1 && words[0] != "nameserver")
      text += fmt::format("{}\n", fmt::join(words, " "));
  return text;
}

Result<void> writeNameFiles(const ContainerOrder& order) {
  const auto put = [](const char* path, const std::string& text) {
    return openFile(path, O_WRONLY | O_CREAT | O_TRUNC).and_then([&](const Fd& file) {
      return writeAll(file.get(), text);
    });
  };
  const std::string hosts = readFile("/etc/hosts").value_or("");
  const std::string resolvers = readFile(kHostResolvConf).value_or("");
  const bool is_private = order.private_network;
  CCTL_CHECK(put(layout::kHostname, order.hostname + "\n"));
  CCTL_CHECK(put(layout::kHosts, is_private
                                     ? privateHosts(order, hosts)
                                     : fmt::format("{}\n127.0.1.1 {}\n", hosts, order.hostname)));
  return put(layout::kResolvConf, is_private ? privateResolvConf(resolvers) : resolvers);
}

}  // namespace cctl::shim
