#include "shim/container/name_files.h"

#include <fcntl.h>
#include <fmt/ranges.h>

#include <set>

#include "base/file.h"
#include "base/split.h"
#include "shim/container/layout.h"

namespace cctl::shim {
namespace {

std::vector<std::string_view> wordsBeforeComment(std::string_view line) {
  std::vector<std::string_view> words = splitAt(line.substr(0, line.find('#')), " \t\r");
  std::erase(words, std::string_view());
  return words;
}

bool isIpv6Text(std::string_view address) { return address.find(':') != std::string_view::npos; }

}  // namespace

std::string privateHosts(const ContainerOrder& order, std::string_view of_host) {
  std::string text = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n";
  std::set<std::string_view> own;
  const auto add = [&](const std::string& address, std::string_view name) {
    if (own.insert(name).second) text += fmt::format("{} {}\n", address, name);
  };
  for (const ContainerLink& link : order.links)
    for (const std::string& name : link.names) add(layout::linkAddress(link.address), name);
  add(layout::kInnerAddress, order.hostname);
  if (!order.service.empty()) add(layout::kInnerAddress, order.service);
  for (const std::string_view line : splitAt(of_host, "\n")) {
    std::vector<std::string_view> words = wordsBeforeComment(line);
    std::erase_if(words, [&](std::string_view name) { return own.contains(name); });
    if (words.size() > 1 && !words[0].starts_with("127.") && !isIpv6Text(words[0]))
      text += fmt::format("{}\n", fmt::join(words, " "));
  }
  return text;
}

// Only pasta can reach a resolver on the host's loopback address.
std::string privateResolvConf(std::string_view of_host) {
  std::string text;
  for (const std::string_view line : splitAt(of_host, "\n")) {
    std::vector<std::string_view> words = wordsBeforeComment(line);
    if (words.size() < 2 || (words[0] == "nameserver" && isIpv6Text(words[1]))) continue;
    if (words[0] == "nameserver" && words[1].starts_with("127.")) words[1] = layout::kNameServer;
    text += fmt::format("{}\n", fmt::join(words, " "));
  }
  return text;
}

Result<void> writeNameFiles(const ContainerOrder& order) {
  const auto put = [](const char* path, const std::string& text) {
    return openFile(path, O_WRONLY | O_CREAT | O_TRUNC).and_then([&](const Fd& file) {
      return writeAll(file.get(), text);
    });
  };
  const std::string hosts = readFile("/etc/hosts").value_or("");
  const std::string resolvers = readFile("/etc/resolv.conf").value_or("");
  const bool is_private = !order.pasta.empty();
  CCTL_CHECK(put(layout::kHostname, order.hostname + "\n"));
  CCTL_CHECK(put(layout::kHosts, is_private
                                     ? privateHosts(order, hosts)
                                     : fmt::format("{}\n127.0.1.1 {}\n", hosts, order.hostname)));
  return put(layout::kResolvConf, is_private ? privateResolvConf(resolvers) : resolvers);
}

}  // namespace cctl::shim
