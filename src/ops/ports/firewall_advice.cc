#include "ops/ports/firewall_advice.h"

#include <fmt/format.h>

#include "base/split.h"
#include "model/parse/schema.h"

namespace cctl::ops {
namespace {

using RuleLines = std::vector<std::string_view>;

bool ruleHas(std::string_view line, std::string_view text) { return line.contains(text); }

// As in "80,443/tcp", "8000:8100" and "{ 22, 8000-8100 }".
bool ruleNamesPort(std::string_view line, int port) {
  for (const std::string_view word : splitAt(line, " \t")) {
    if (word.ends_with("/udp")) continue;
    for (const std::string_view range : splitAt(word.substr(0, word.find('/')), ",")) {
      const std::vector<std::string_view> ends = splitAt(range, ":-");
      const auto low = parseInteger(ends.front());
      const auto high = parseInteger(ends.back());
      if (ends.size() <= 2 && low && high && *low <= port && port <= *high) return true;
    }
  }
  return false;
}

// The ufw command that opens the port. The first rule that matches decides, and `ufw allow`
// appends.
std::string adviseOnUfw(const RuleLines& lines, int port) {
  bool is_open = false;
  for (const std::string_view line : lines) {
    is_open |= ruleHas(line, "allow (incoming)");
    if (!ruleHas(line, " IN ") || !ruleHas(line, "Anywhere") ||
        !ruleNamesPort(line.substr(0, line.find(" IN ")), port))
      continue;
    if (ruleHas(line, "ALLOW") || ruleHas(line, "LIMIT")) return "";
    return "on the host, find the rule that denies it with 'sudo ufw status numbered', and delete "
           "it";
  }
  return is_open ? "" : fmt::format("on the host, run 'sudo ufw allow {}/tcp'", port);
}

std::string adviseOnFirewalld(const RuleLines& lines, int port) {
  for (const std::string_view line : lines) {
    const bool has_service =
        ruleHas(line, " services:") && (port == 80 || port == 443) &&
        std::ranges::count(splitAt(line, " "), std::string_view(port == 80 ? "http" : "https")) > 0;
    if (has_service || ruleHas(line, "target: ACCEPT") ||
        (ruleHas(line, " ports:") && ruleNamesPort(line, port)))
      return "";
  }
  return fmt::format(
      "on the host, run 'sudo firewall-cmd --permanent --add-port={}/tcp && sudo firewall-cmd "
      "--reload'",
      port);
}

// "FAMILY TABLE CHAIN" of an input chain that drops the port by a rule or by its policy, or empty.
std::string chainThatCloses(const RuleLines& lines, int port) {
  std::string table;
  std::string chain;
  bool is_undecided = false;
  bool drops_rest = false;
  for (const std::string_view line : lines) {
    const std::vector<std::string_view> words = splitAt(line, " ");
    if (words.size() > 2 && words[0] == "table") table = fmt::format("{} {}", words[1], words[2]);
    if (words.size() > 1 && words[0] == "\tchain") chain = fmt::format("{} {}", table, words[1]);
    if (ruleHas(line, "hook input")) {
      is_undecided = !table.starts_with("ip6 ");
      drops_rest = ruleHas(line, "policy drop");
    } else if (is_undecided && line == "\t}") {
      if (drops_rest) return chain;
      is_undecided = false;
    } else if (is_undecided && ruleHas(line, "tcp dport") && !ruleHas(line, "saddr") &&
               ruleNamesPort(line.substr(0, line.find("counter")), port)) {
      if (ruleHas(line, " drop") || ruleHas(line, " reject")) return chain;
      is_undecided = !ruleHas(line, " accept");
    }
  }
  return "";
}

}  // namespace

std::string adviseOnFirewall(std::string_view listing, int port) {
  const RuleLines lines = splitAt(listing, "\n");
  if (ruleHas(listing, "\nufw\n")) return adviseOnUfw(lines, port);
  if (ruleHas(listing, "\nfirewalld\n")) return adviseOnFirewalld(lines, port);
  const std::string chain = chainThatCloses(lines, port);
  if (chain.empty()) return "";
  return fmt::format("on the host, run 'sudo {}', and add that rule to the firewall's file",
                     chain == "ip filter INPUT"
                         ? fmt::format("iptables -I INPUT -p tcp --dport {} -j ACCEPT", port)
                         : fmt::format("nft insert rule {} tcp dport {} accept", chain, port));
}

}  // namespace cctl::ops
