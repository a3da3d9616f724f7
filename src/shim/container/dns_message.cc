#include "shim/container/dns_message.h"

#include <cstring>

namespace cctl::shim {
namespace {

constexpr size_t kDnsHeaderBytes = 12;
constexpr size_t kLongestDnsLabel = 63;
constexpr size_t kDnsFlagsAt = 2;
constexpr size_t kDnsQuestionsAt = 4;

constexpr unsigned kDnsResponse = 0x8000;
constexpr unsigned kDnsOpcode = 0x7800;
constexpr unsigned kDnsAuthoritative = 0x0400;
constexpr unsigned kDnsRecursionDesired = 0x0100;
constexpr unsigned kDnsRecursionAvailable = 0x0080;
constexpr unsigned kDnsCode = 0x000f;
constexpr unsigned kDnsServerFailure = 2;
constexpr unsigned kDnsNotImplemented = 4;
constexpr unsigned kDnsRefused = 5;

constexpr unsigned kDnsTypeA = 1;
constexpr unsigned kDnsTypeAny = 255;
constexpr unsigned kDnsClassInternet = 1;
constexpr unsigned kDnsNameOfQuestion = 0xc000 | kDnsHeaderBytes;  // a compression pointer
constexpr unsigned kDnsTtlSeconds = 600;

unsigned dnsWordAt(std::string_view bytes, size_t at) {
  return unsigned{static_cast<uint8_t>(bytes[at])} << 8 | static_cast<uint8_t>(bytes[at + 1]);
}

std::string dnsWords(std::initializer_list<size_t> words) {
  std::string bytes;
  for (const size_t word : words) bytes += {static_cast<char>(word >> 8), static_cast<char>(word)};
  return bytes;
}

struct DnsQuestion {
  std::string name;  // in lower case, without the final dot
  unsigned type = 0;
  unsigned dns_class = 0;
  std::string_view bytes;
};

// nullopt unless it is a standard query with one question, whose labels contain no dot.
std::optional<DnsQuestion> dnsQuestionOf(std::string_view query) {
  if (!isDnsQuery(query) || (dnsWordAt(query, kDnsFlagsAt) & kDnsOpcode) != 0 ||
      dnsWordAt(query, kDnsQuestionsAt) != 1)
    return std::nullopt;
  DnsQuestion question;
  size_t at = kDnsHeaderBytes;
  while (at < query.size() && query[at] != 0) {
    const size_t length = static_cast<uint8_t>(query[at]);
    const std::string_view label = query.substr(at + 1, length);
    if (length > kLongestDnsLabel || label.contains('.')) return std::nullopt;
    if (at != kDnsHeaderBytes) question.name += '.';
    for (const char c : label)
      question.name += c >= 'A' && c <= 'Z' ? static_cast<char>(c | 32) : c;
    at += 1 + length;
  }
  const size_t end = at + 5;
  if (end > query.size()) return std::nullopt;
  question.type = dnsWordAt(query, at + 1);
  question.dns_class = dnsWordAt(query, at + 3);
  question.bytes = query.substr(kDnsHeaderBytes, end - kDnsHeaderBytes);
  return question;
}

std::string dnsResponse(std::string_view query, unsigned flags, std::string_view question,
                        std::string_view record) {
  const unsigned kept = dnsWordAt(query, kDnsFlagsAt) & (kDnsOpcode | kDnsRecursionDesired);
  return dnsWords({dnsWordAt(query, 0), kDnsResponse | kDnsRecursionAvailable | kept | flags,
                   question.empty() ? 0U : 1U, record.empty() ? 0U : 1U, 0, 0})
      .append(question)
      .append(record);
}

}  // namespace

std::string dnsQueryFor(std::string_view label) {
  return dnsWords({1, kDnsRecursionDesired, 1, 0, 0, 0})
      .append(1, static_cast<char>(label.size()))
      .append(label)
      .append(1, '\0')
      .append(dnsWords({kDnsTypeA, kDnsClassInternet}));
}

bool isDnsQuery(std::string_view message) {
  return message.size() >= kDnsHeaderBytes && (dnsWordAt(message, kDnsFlagsAt) & kDnsResponse) == 0;
}

// The name exists for every type, so a query for its IPv6 address gets an empty answer.
std::optional<std::string> answerDnsQuery(std::string_view query, const DnsNames& names) {
  const auto question = dnsQuestionOf(query);
  if (!question || question->dns_class != kDnsClassInternet) return std::nullopt;
  const auto found = names.find(question->name);
  if (found == names.end()) return std::nullopt;
  std::string record;
  if (question->type == kDnsTypeA || question->type == kDnsTypeAny) {
    std::string address(sizeof found->second, '\0');
    std::memcpy(address.data(), &found->second, address.size());
    record = dnsWords(
        {kDnsNameOfQuestion, kDnsTypeA, kDnsClassInternet, 0, kDnsTtlSeconds, address.size()});
    record += address;
  }
  return dnsResponse(query, kDnsAuthoritative, question->bytes, record);
}

std::string failDnsQuery(std::string_view query) {
  return dnsResponse(query, kDnsServerFailure, dnsQuestionOf(query).value_or(DnsQuestion()).bytes,
                     "");
}

DnsReply classifyDnsReply(std::string_view query, std::string_view reply) {
  if (reply.size() < kDnsHeaderBytes || isDnsQuery(reply) || !query.starts_with(reply.substr(0, 2)))
    return DnsReply::kUnrelated;
  const unsigned code = dnsWordAt(reply, kDnsFlagsAt) & kDnsCode;
  return code == kDnsServerFailure || code == kDnsNotImplemented || code == kDnsRefused
             ? DnsReply::kServerFailed
             : DnsReply::kFinal;
}

std::string frameDnsMessage(std::string_view message) {
  return dnsWords({message.size()}).append(message);
}

std::optional<std::string> takeDnsMessage(std::string& stream) {
  if (stream.size() < 2 || stream.size() - 2 < dnsWordAt(stream, 0)) return std::nullopt;
  std::string message = stream.substr(2, dnsWordAt(stream, 0));
  stream.erase(0, 2 + message.size());
  return message;
}

}  // namespace cctl::shim
