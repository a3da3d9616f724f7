// The workarounds for two faults of older HAProxy versions. Pure.
//
// 1. If an instance drops a request that is not the first of its client connection, HAProxy
//    sends no 502 and logs nothing. The client then repeats the request. Writes therefore take a
//    second pass through the proxy, the relay, where each is the first of its connection.
// 2. HAProxy ends the HTTP/2 stream of a cut answer as if it were whole. Only HTTP/1.1 avoids that.
//
// HAProxy tests its own version when it reads the config, so one file suits it before and after an
// update.
#pragma once

#include <map>
#include <string>

#include "protocol/ingress.h"

namespace cctl::shim {

// Config lines that choose between two sets of lines, by whether HTTP/2 reports cut answers.
std::string ifHttp2IsSound(const std::string& lines, const std::string& otherwise);

// routingRules() for the public frontend. A relayed request skips all later `http-request` rules.
std::string routingRulesWithRelay(const protocol::IngressTable& table, uint64_t most_files);

struct RelaySocket {
  std::string bind;     // the arguments of `bind`
  std::string address;  // as a worker sees it
};
struct RelayParts {
  RelaySocket socket;
  RelaySocket upload_socket;
  std::string log_format;  // the public frontend's lines
  std::string rules;       // those that set the log's variables, and choose the route
};
std::string relaySections(RelayParts parts);

// The faults that remain with this version, such as "2.6.12-1", and the cures of each.
std::map<std::string, std::string> flawsOfProxy(const std::string& version,
                                                const protocol::IngressTable& table,
                                                const protocol::IngressListener& listener);

}  // namespace cctl::shim
