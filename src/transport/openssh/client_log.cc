#include "transport/openssh/client_log.h"

#include <deque>

#include "transport/login_advice.h"
#include "transport/text.h"

namespace cctl::ssh {
namespace {

// Removes `prefix` from `line` if it begins with it.
bool consume(std::string_view& line, std::string_view prefix) {
  if (!line.starts_with(prefix)) return false;
  line.remove_prefix(prefix.size());
  return true;
}

std::string takeWord(std::string_view& line) {
  const size_t end = std::min(line.find_first_of(" ,"), line.size());
  std::string word(line.substr(0, end));
  line.remove_prefix(std::min(end + 1, line.size()));
  return word;
}

void noteDebugLine(std::string_view line, ClientLog& log) {
  constexpr std::string_view kSoftware = "remote software version ";
  if (consume(line, "Local version string ")) {
    log.connected = true;
  } else if (const size_t at = line.find(kSoftware); at != std::string_view::npos) {
    log.server_version = line.substr(at + kSoftware.size());
  } else if (consume(line, "kex: algorithm: ")) {
    log.kex = line;
  } else if (consume(line, "kex: client->server cipher: ")) {
    log.cipher = takeWord(line);
  } else if (consume(line, "Server host key: ") || consume(line, "Server host certificate: ")) {
    log.host_key_type = takeWord(line);
    log.host_key_fingerprint = takeWord(line);
  } else if (consume(line, "Server accepts key: ")) {
    log.accepted_keys.emplace_back(line);
    log.is_signing = true;
  } else if (line.starts_with("Authentications that can continue")) {
    log.is_signing = false;
  } else if (line.contains(kPenaltyBanner)) {
    log.penalized = true;
  }
}

void noteComplaint(std::string_view line, ClientLog& log) {
  const auto has = [&](std::string_view text) { return line.contains(text); };
  // The wording depends on whether a reset meets the connect, the write or the read.
  const bool has_ended = has("_exchange_identification: ") || has("Connection reset by ") ||
                         has("Connection closed by ") || has("Broken pipe");
  if (has_ended && log.server_version.empty()) log.turned_away = true;
  if (has(" host key is known for ")) log.unknown_host = true;
  if (has("Permission denied (")) log.denied = true;
  if (line.ends_with(" timed out")) log.timed_out = true;
  if (has("no matching key exchange method")) log.lacks_kex = true;
  // "**" begins ssh's own warnings.
  if (!log.host_key_type.empty() && log.banner_link.empty() && !line.starts_with("**"))
    log.banner_link = linkInBanner(line);
}

}  // namespace

ClientLog parseClientLog(std::string_view text) {
  constexpr size_t kMostLines = 16;  // the warning about a changed host key fits
  constexpr size_t kLongestLine = 300;
  ClientLog log;
  std::deque<std::string_view> complaints;
  forEachLine(text, [&](std::string_view line, size_t) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (consume(line, "debug1: ")) return noteDebugLine(line, log);
    if (line.starts_with("Authenticated to ")) return complaints.clear();
    if (line.empty() || line.starts_with("@@@") || line.starts_with("Transferred: ") ||
        line.starts_with("Bytes per second: ")) {
      return;
    }
    if (line.starts_with("Add correct host key in ")) return;  // names a temporary file
    noteComplaint(line, log);
    complaints.push_back(line.substr(0, kLongestLine));
    if (complaints.size() > kMostLines) complaints.pop_front();
  });
  for (const std::string_view line : complaints) {
    if (!log.complaints.empty()) log.complaints += "\n  ";
    log.complaints += line;
  }
  return log;
}

}  // namespace cctl::ssh
