#include "ops/masters/authorized_keys.h"

#include <algorithm>
#include <sstream>

#include "base/base64.h"
#include "base/digest.h"
#include "model/config/master_service.h"
#include "ops/core/operation.h"
#include "ops/fleet/published_address.h"
#include "transport/bootstrap.h"
#include "transport/known_hosts.h"
#include "transport/shell_quote.h"

namespace cctl::ops {
namespace {

constexpr std::string_view kKeyOptions = "restrict,command=\"";
// Ends the comment of an ECDSA key in the hosts' authorized_keys.
constexpr std::string_view kEcdsaMark = " ecdsa";
constexpr int kChangedMeanwhile = 75;
constexpr int kEditAttempts = 3;

// Prints four parts, with the mark $1 around each.
constexpr std::string_view kSurveyScript = R"sh(
file=$HOME/.ssh/authorized_keys
printf '%s' "$1" "${SSH_CONNECTION:-}" "$1"
cat /etc/ssh/ssh_host_*_key.pub 2>/dev/null
printf '%s' "$1" "$(cat "$file" 2>/dev/null | cksum)" "$1"
if [ -r "$file" ]; then cat "$file" || exit; fi
printf '%s' "$1"
)sh";

// Replaces the file with standard input, of $2 bytes, if its checksum is still $1. $3 is unique.
constexpr std::string_view kReplaceScript = R"sh(
umask 077
file=$HOME/.ssh/authorized_keys
new=$file.$3
if [ -L "$file" ]; then echo "$file is a symbolic link" >&2; exit 1; fi
if [ -e "$file" ] && [ ! -w "$file" ]; then echo "$file is read-only" >&2; exit 1; fi
mkdir -p "$HOME/.ssh" || exit 1
trap 'rm -f "$new"' EXIT
trap 'exit 1' HUP INT TERM PIPE
if [ -e "$file" ]; then cp -p "$file" "$new" || exit 1; fi
cat > "$new" || exit 1
if ! [ $(wc -c < "$new") -eq "$2" ]; then echo "$new is incomplete" >&2; exit 1; fi
sync "$new" 2>/dev/null
if [ "$(cat "$file" 2>/dev/null | cksum)" != "$1" ]; then echo "$file keeps changing" >&2; exit 75; fi
mv -f "$new" "$file"
)sh";

struct Survey {
  std::string connection{};  // SSH_CONNECTION
  std::string host_keys{};
  std::string checksum{};
  std::string authorized_keys{};
};

std::string keyCommentPrefix(const std::string& cluster) {
  return fmt::format("{}:{}:", kMasterService, cluster);
}

std::string firstLineOf(const std::string& text) { return text.substr(0, text.find('\n')); }

Result<Survey> surveyHost(HostConnection& host, const CancelToken* cancel) {
  const std::string mark = "clusterctl-" + randomHex(8);
  ssh::ExecRequest request;
  request.command = ssh::shScript(kSurveyScript, {mark});
  CCTL_TRY(const ssh::ExecResult result,
           host.exec(request, host.linkInfo().sessionDeadline(kRequestTimeout), cancel));
  std::vector<std::string> parts;
  for (size_t from = 0, at; (at = result.out.find(mark, from)) != std::string::npos;
       from = at + mark.size())
    parts.push_back(result.out.substr(from, at - from));
  if (result.exit_status != 0 || parts.size() != 5)
    return fail(Code::kFailed, "{}: cannot read ~/.ssh/authorized_keys (exit status {}): {}",
                host.name, result.exit_status, firstLineOf(result.err));
  return Survey{parts[1], parts[2], parts[3], parts[4]};
}

// OpenSSH reports only the fingerprint of the key that it verified.
Result<std::string> verifiedHostKey(const HostConnection& host, const Survey& survey) {
  const ssh::LinkInfo& link = host.linkInfo();
  if (!link.host_key.empty()) return link.host_key;
  std::istringstream lines(survey.host_keys);
  for (std::string line; std::getline(lines, line);) {
    std::string type, encoded;
    std::istringstream(line) >> type >> encoded;
    const ssh::HostKey key{type, base64Decode(encoded).value_or("")};
    if (key.fingerprint() == link.host_key_fingerprint) return fmt::format("{} {}", type, encoded);
  }
  return fail(Code::kFailed,
              "{}: the masters need its host key {}, which is in no /etc/ssh/ssh_host_*_key.pub; "
              "put the public key there",
              host.name, link.host_key_fingerprint);
}

// Masters connect to where sshd accepted this session, because the operator's own way may lead
// through NAT or a jump host. The end of a tunnel is on loopback and says nothing.
Result<MasterRoute> routeTo(const HostConnection& host, const Survey& survey) {
  MasterRoute route;
  std::string client, client_port, server;
  uint16_t port = 0;
  std::istringstream(survey.connection) >> client >> client_port >> server >> port;
  route.user = host.linkInfo().user;
  route.published = host.published_address;
  route.address = isIpAddress(server) && !isLoopback(server) ? server : route.published;
  route.port = port != 0 ? port : static_cast<uint16_t>(host.linkInfo().port);
  CCTL_TRY(route.host_key, verifiedHostKey(host, survey));
  return route;
}

}  // namespace

std::vector<std::string> authorizedLines(const std::string& cluster, const std::string& root,
                                         const MasterKeys& keys, const MasterKeys& ecdsa_keys) {
  std::string command;
  for (const char c : ssh::forcedRelayCommand(root)) {
    if (c == '"') command += '\\';
    command += c;
  }
  std::vector<std::string> lines;
  const auto add = [&](const MasterKeys& of_kind, std::string_view mark) {
    for (const auto& [host, key] : of_kind)
      lines.push_back(fmt::format("{}{}\" {} {}{}{}", kKeyOptions, command, key,
                                  keyCommentPrefix(cluster), host, mark));
  };
  add(keys, "");
  add(ecdsa_keys, kEcdsaMark);
  return lines;
}

std::string withAuthorizedLines(std::string_view content, const std::string& cluster,
                                const std::vector<std::string>& lines) {
  std::vector<std::string> missing = lines;
  std::string result;
  while (!content.empty()) {
    const std::string_view line = content.substr(0, content.find('\n'));
    const std::string_view whole = content.substr(0, line.size() + 1);
    content.remove_prefix(whole.size());
    const std::string_view bare =
        line.substr(0, line.size() - (line.ends_with(kEcdsaMark) ? kEcdsaMark.size() : 0));
    const bool is_ours = bare.starts_with(kKeyOptions) &&
                         bare.substr(bare.rfind(' ') + 1).starts_with(keyCommentPrefix(cluster));
    if (!is_ours || std::erase(missing, line) > 0) result += whole;
  }
  if (!missing.empty() && !result.empty() && result.back() != '\n') result += '\n';
  for (const std::string& line : missing) result += line + "\n";
  return result;
}

std::string routeStamp(const Host& host, const HostConnection& connection, const MasterKeys& keys) {
  const ssh::LinkInfo& link = connection.linkInfo();
  // The acceptor's ID changes when a host is set up again.
  return sha256Hex(fmt::format("{} {} {} {} {} {}", host.address, link.port,
                               link.host_key_fingerprint, connection.published_address,
                               connection.hello.acceptor,
                               fmt::join(authorizedLines("", connection.root, keys), " ")))
      .substr(0, 16);
}

Result<Authorization> authorizeMasters(HostConnection& host, const std::string& cluster,
                                       const MasterRecord& masters, const CancelToken* cancel) {
  const std::vector<std::string> lines =
      authorizedLines(cluster, host.root, masters.keys, masters.ecdsa_keys);
  // Hosts that share a home directory edit the same file at the same time.
  for (int attempt = 1;; ++attempt) {
    CCTL_TRY(const Survey survey, surveyHost(host, cancel));
    Authorization done;
    if (!masters.keys.empty()) {
      CCTL_TRY(done.route, routeTo(host, survey));
    }
    ssh::ExecRequest request;
    request.input = withAuthorizedLines(survey.authorized_keys, cluster, lines);
    if (request.input == survey.authorized_keys) return done;
    request.command = ssh::shScript(
        kReplaceScript, {survey.checksum, std::to_string(request.input.size()), randomHex(8)});
    CCTL_TRY(const ssh::ExecResult result,
             host.exec(request, host.linkInfo().sessionDeadline(kRequestTimeout), cancel));
    if (result.exit_status == kChangedMeanwhile && attempt < kEditAttempts) continue;
    if (result.exit_status != 0)
      done.problem = result.err.empty() ? fmt::format("exit status {}", result.exit_status)
                                        : firstLineOf(result.err);
    return done;
  }
}

}  // namespace cctl::ops
