// What ssh(1) reports on standard error at LogLevel DEBUG1. It has no other way to report these
// facts, so this is the only place that reads its wording. No security decision depends on it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cctl::ssh {

struct ClientLog {
  bool connected = false;      // it has a connection to send its banner on
  bool turned_away = false;    // the connection ended before the server's banner
  bool unknown_host = false;   // no host key is known for the server
  bool denied = false;         // the server accepted none of the credentials
  bool penalized = false;      // see kPenaltyBanner
  bool timed_out = false;      // ssh has given up on a silent server
  bool lacks_kex = false;      // the two have no key exchange in common
  bool is_signing = false;     // the server has accepted a key, and not answered its signature
  std::string banner_link;     // in what the server has shown during the authentication
  std::string server_version;  // "OpenSSH_9.2p1 Debian-2"
  std::string kex, cipher;
  std::string host_key_type, host_key_fingerprint;
  std::vector<std::string> accepted_keys;  // each begins with a key's file name or comment
  std::string complaints;  // the last lines meant for people since the login, or before it failed
};

ClientLog parseClientLog(std::string_view text);

}  // namespace cctl::ssh
