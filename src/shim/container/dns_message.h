// The part of DNS messages (RFC 1035) that a container's resolver reads and writes. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

namespace cctl::shim {

inline constexpr size_t kLongestDnsMessage = 65'535;

// IPv4 addresses by lower-case name, in network byte order.
using DnsNames = std::map<std::string, uint32_t>;

// Asks for the IPv4 address of a name without dots.
std::string dnsQueryFor(std::string_view label);

// It has a whole header, and is no response. Anything else gets no answer.
bool isDnsQuery(std::string_view message);

// The answer to a query for one of `names`. nullopt for any other message.
std::optional<std::string> answerDnsQuery(std::string_view query, const DnsNames& names);

// The answer SERVFAIL to a message that isDnsQuery().
std::string failDnsQuery(std::string_view query);

enum class DnsReply {
  kUnrelated,
  kServerFailed,  // another server may know better
  kFinal,
};
DnsReply classifyDnsReply(std::string_view query, std::string_view reply);

// Over TCP, a message follows its length.
std::string frameDnsMessage(std::string_view message);
// Removes the first message from `stream`, if it is complete.
std::optional<std::string> takeDnsMessage(std::string& stream);

}  // namespace cctl::shim
