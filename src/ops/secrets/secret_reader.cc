#include "ops/secrets/secret_reader.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>

#include "base/byte_order_mark.h"
#include "base/file.h"
#include "base/subprocess.h"
#include "model/core/secrets.h"
#include "model/core/utf8.h"
#include "model/parse/secret_collection.h"

namespace cctl::ops {
namespace {

constexpr size_t kLongestSecret = 256U << 10;
constexpr size_t kLongestSecretSource = 4U << 20;
constexpr Millis kSecretCommandTimeout{300'000};  // it may wait for a passphrase or a token

std::string withoutSingleLineEnd(std::string text) {
  if (text.empty() || text.find('\n') != text.size() - 1) return text;
  text.pop_back();
  if (text.ends_with('\r')) text.pop_back();
  return text;
}

std::optional<std::string> environmentVariable(const std::string& name) {
  const char* value = std::getenv(name.c_str());
  return value == nullptr ? std::nullopt : std::optional<std::string>(value);
}

Result<void> checkUsableSecret(const std::string& value) {
  if (value.empty()) return fail(Code::kBadInput, "the value is empty");
  if (value.size() < kShortestSecret)
    return fail(Code::kBadInput,
                "the value has fewer than {} characters, too few to mask it in output",
                kShortestSecret);
  if (value.size() > kLongestSecret)
    return fail(Code::kBadInput, "the value is longer than {} bytes", kLongestSecret);
  if (findBadByte(value) || value.contains('\0'))
    return fail(Code::kBadInput, "the value is not UTF-8 text; encode it, for example with base64");
  return {};
}

struct SourceReader {
  std::string directory;
  const CancelToken* cancel;
  const SecretAccess& access;
  std::function<void(const std::string&)> warn = [](const std::string&) {};
  bool may_wait = true;  // for a command or a pipe

  Result<std::string> secret(const std::string& name, const SecretSource& source) const {
    const std::lock_guard lock(access.resolved->mutex);
    auto value = source.kind == SecretSource::Kind::kEntry ? entry(source) : once(source);
    if (const auto usable = value.and_then(checkUsableSecret); !usable)
      return fail(
          usable.error().code == Code::kCancelled
              ? usable.error()
              : Error{Code::kBadInput, fmt::format("cannot read secret {} from {}: {}", name,
                                                   source.text(), usable.error().message)});
    return value;
  }

  Result<std::string> entry(const SecretSource& source) const {
    for (const SecretSource& collection : source.collections) {
      const Result<std::string> text = once(collection);
      const auto values = text.and_then([&](const std::string& read) {
        return parseSecretCollection(read, collection.format, environmentVariable);
      });
      if (!values)
        return fail(source.collections.size() == 1 ? values.error()
                                                   : values.error().context(collection.text()));
      if (!values->contains(source.name)) continue;
      const std::string& value = values->at(source.name);
      if (const auto rival = rivalSecretFormat(collection, *text, source.name, value);
          !rival.empty())
        warn(
            fmt::format("secret {0} from {1} was read as dotenv, and would differ as {2}; set "
                        "`secrets_from.format` to dotenv or {2}",
                        source.name, collection.text(), rival));
      return value;
    }
    return fail(Code::kBadInput, "there is no text under that name");
  }

  Result<std::string> once(const SecretSource& source) const {
    auto& known = access.resolved->by_source;
    const std::string key = fmt::format("{}\n{}", source.text(), fmt::join(source.command, "\n"));
    if (known.contains(key)) return known.at(key);
    if (source.kind == SecretSource::Kind::kEnv) {
      if (const auto value = environmentVariable(source.name)) return *value;
      return fail(Code::kBadInput, "it is not set");
    }
    CCTL_TRY(std::string text,
             source.kind == SecretSource::Kind::kFile ? file(source.name) : output(source.command));
    return known[key] = withoutSingleLineEnd(std::move(text));
  }

  Result<std::string> file(std::string path) const {
    if (path.starts_with("~/")) {
      const auto home = environmentVariable("HOME");
      if (!home) return fail(Code::kBadInput, "HOME is not set");
      path.replace(0, 1, *home);
    } else if (!path.starts_with('/')) {
      path = directory + "/" + path;
    }
    if (std::error_code ignored; !may_wait && !std::filesystem::is_regular_file(path, ignored))
      return fail(Code::kBadInput, "it is not a regular file");
    return readFile(path, kLongestSecretSource);
  }

  Result<std::string> output(const std::vector<std::string>& command) const {
    if (!may_wait) return fail(Code::kBadInput, "it is a command");
    SubprocessRequest request;
    request.argv = {"/bin/sh", "-c", R"(CDPATH= cd -- "$1" && shift && exec "$@")", "sh",
                    directory};
    request.argv.insert(request.argv.end(), command.begin(), command.end());
    // gpg needs the terminal's own name, which /dev/tty does not have.
    const char* name = access.on_prompt ? ::ttyname(STDERR_FILENO) : nullptr;
    const Fd terminal(name != nullptr ? ::open(name, O_RDWR | O_NOCTTY | O_CLOEXEC) : -1);
    request.terminal = terminal.get();
    if (terminal) access.on_prompt(true);
    auto result = runSubprocess(request, Deadline::in(kSecretCommandTimeout), cancel);
    if (terminal) access.on_prompt(false);
    if (!result) return fail(result.error());
    if (result->exit_status == 0) return std::move(result->out);
    const std::string said = printable(withoutSingleLineEnd(result->err));
    return fail(Code::kBadInput, "exit status {}{}{}", result->exit_status,
                said.empty() ? "" : ": ", said);
  }
};

}  // namespace

std::string_view invisiblePartOf(std::string_view value) {
  constexpr std::string_view kBlanks = " \t\r\n";
  if (value.starts_with(kByteOrderMark)) return "a byte order mark";
  const size_t first = value.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return "only white space";
  const std::string_view visible = value.substr(first, value.find_last_not_of(kBlanks) + 1 - first);
  const bool is_one_line = !visible.contains('\n');
  return is_one_line && visible.size() < value.size() ? "white space or an empty line around it"
                                                      : "";
}

Result<std::string> readSecret(Operation& operation, const std::string& name,
                               const SecretSource& source) {
  const std::string& directory = operation.inventory().directory;
  const SourceReader reader{directory.empty() ? "." : directory, operation.cancel,
                            operation.secrets,
                            [&](const std::string& text) { operation.warnOnce("", text); }};
  CCTL_TRY(std::string value, reader.secret(name, source));
  if (const std::string_view part = invisiblePartOf(value); !part.empty())
    operation.warnOnce(
        "", fmt::format("secret {} from {} has {}, which is passed on as a part of it", name,
                        source.text(), part));
  return value;
}

Result<std::string> readSecret(const std::string& name, const SecretSource& source,
                               const std::string& directory, const CancelToken* cancel) {
  return readSecret(SecretAccess(), name, source, directory, cancel);
}

Result<std::string> readSecret(const SecretAccess& access, const std::string& name,
                               const SecretSource& source, const std::string& directory,
                               const CancelToken* cancel) {
  return SourceReader{directory.empty() ? "." : directory, cancel, access}.secret(name, source);
}

Result<std::string> readSecretAtHand(const std::string& name, const SecretSource& source,
                                     const std::string& directory) {
  const SecretAccess access;
  const SourceReader reader{.directory = directory.empty() ? "." : directory,
                            .cancel = nullptr,
                            .access = access,
                            .may_wait = false};
  return reader.secret(name, source);
}

}  // namespace cctl::ops
