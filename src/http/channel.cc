#include "http/channel.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <system_error>

namespace cctl::http {
namespace {

constexpr int kBlockSize = 16 << 10;
using Block = std::array<char, kBlockSize>;

std::string tlsProblem() {
  const unsigned long error = ERR_get_error();
  ERR_clear_error();
  if (ERR_SYSTEM_ERROR(error)) return std::generic_category().message(ERR_GET_REASON(error));
  const char* reason = ERR_reason_error_string(error);
  return reason != nullptr ? reason : "unknown TLS error";
}

std::unexpected<Error> socketFailure() {
  return fail(Code::kUnreachable, "{}", std::generic_category().message(errno));
}

Result<TlsContext> newTlsContext(const SSL_METHOD* method, const TlsFiles& files) {
  // OpenSSL is linked statically, so the system's configuration may be for another version.
  OPENSSL_init_ssl(OPENSSL_INIT_NO_LOAD_CONFIG, nullptr);
  ERR_clear_error();
  TlsContext context(SSL_CTX_new(method), SSL_CTX_free);
  if (!context) return fail(Code::kError, "cannot set up TLS: {}", tlsProblem());
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION);
  // An encrypted key must fail instead of prompting on the terminal.
  SSL_CTX_set_default_passwd_cb(context.get(), [](char*, int, int, void*) { return 0; });
  if (files.certificate.empty() && files.key.empty()) return context;
  if (SSL_CTX_use_certificate_chain_file(context.get(), files.certificate.c_str()) != 1)
    return fail(Code::kBadInput, "{}: cannot load the PEM certificate: {}", files.certificate,
                tlsProblem());
  if (SSL_CTX_use_PrivateKey_file(context.get(), files.key.c_str(), SSL_FILETYPE_PEM) != 1 ||
      SSL_CTX_check_private_key(context.get()) != 1)
    return fail(Code::kBadInput, "{}: cannot load the unencrypted PEM key of {}: {}", files.key,
                files.certificate, tlsProblem());
  return context;
}

// The compiled-in location is Debian's, and the binary also runs on other distributions.
void loadSystemRoots(SSL_CTX* context) {
  SSL_CTX_set_default_verify_paths(context);
  if (std::getenv("SSL_CERT_FILE") != nullptr || ::access(X509_get_default_cert_file(), R_OK) == 0)
    return;
  for (const char* bundle :
       {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem",
        "/etc/ssl/cert.pem"})
    if (SSL_CTX_load_verify_file(context, bundle) == 1) return;
}

}  // namespace

Result<TlsContext> serverTlsContext(const TlsFiles& files) {
  return newTlsContext(TLS_server_method(), files);
}

Result<TlsContext> clientTlsContext(const TlsFiles& files) {
  CCTL_TRY(TlsContext context, newTlsContext(TLS_client_method(), files));
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  if (files.ca.empty())
    loadSystemRoots(context.get());
  else if (SSL_CTX_load_verify_file(context.get(), files.ca.c_str()) != 1)
    return fail(Code::kBadInput, "{}: cannot load the PEM CA certificates: {}", files.ca,
                tlsProblem());
  return context;
}

Result<void> awaitEvents(int fd, short events, const Patience& patience) {
  const CancelToken* cancel = patience.cancel;
  const Deadline silent = Deadline::in(patience.silence);
  const bool is_sooner = patience.silence.count() > 0 && silent.time() < patience.deadline.time();
  const Deadline deadline = is_sooner ? silent : patience.deadline;
  for (;;) {
    std::array<pollfd, 2> fds = {pollfd{fd, events, 0},
                                 pollfd{cancel != nullptr ? cancel->fd() : -1, POLLIN, 0}};
    ::poll(fds.data(), fds.size(), deadline.pollTimeout());
    if (cancel != nullptr && cancel->cancelled()) return fail(Code::kCancelled, "interrupted");
    if (deadline.passed()) return fail(Code::kTimeout, "timed out");
    if (fds[0].revents != 0) return {};
  }
}

Channel::Channel(Fd socket) : socket_(std::move(socket)), tls_(nullptr, SSL_free) {
  const int on = 1;
  ::setsockopt(fd(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  ::setsockopt(fd(), SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
}

Result<bool> Channel::receive(std::string& into, const Patience& patience) {
  for (;;) {
    CCTL_CHECK(awaitEvents(fd(), POLLIN, patience));
    Block block;
    const ssize_t got = ::recv(fd(), block.data(), block.size(), 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) continue;
    if (got < 0) return socketFailure();
    into.append(block.data(), static_cast<size_t>(got));
    return got > 0;
  }
}

Result<void> Channel::send(std::string_view bytes, const Patience& patience) {
  while (!bytes.empty()) {
    const ssize_t sent = ::send(fd(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent >= 0)
      bytes.remove_prefix(static_cast<size_t>(sent));
    else if (errno == EAGAIN || errno == EINTR)
      CCTL_CHECK(awaitEvents(fd(), POLLOUT, patience));
    else
      return socketFailure();
  }
  return {};
}

// OpenSSL works on memory buffers, so that all socket calls obey the deadline and raise no SIGPIPE.
Result<void> Channel::startTls(const TlsContext& context) {
  tls_.reset(SSL_new(context.get()));
  if (!tls_) return fail(Code::kError, "cannot set up TLS: {}", tlsProblem());
  SSL_set_bio(tls_.get(), BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  return {};
}

// Repeats `call` until it succeeds, and returns its result. 0: the peer closed the connection.
template <typename Call>
Result<int> Channel::runTls(const Call& call, const Patience& patience) {
  for (;;) {
    ERR_clear_error();
    const int result = call();
    const int state = SSL_get_error(tls_.get(), result);
    Block block;
    for (int got = 0; (got = BIO_read(SSL_get_wbio(tls_.get()), block.data(), kBlockSize)) > 0;)
      CCTL_CHECK(send({block.data(), static_cast<size_t>(got)}, patience));
    if (state == SSL_ERROR_NONE) return result;
    if (state == SSL_ERROR_ZERO_RETURN) return 0;
    if (state != SSL_ERROR_WANT_READ) return fail(Code::kUnreachable, "TLS: {}", tlsProblem());
    std::string input;
    CCTL_TRY(const bool is_open, receive(input, patience));
    if (!is_open) return 0;
    BIO_write(SSL_get_rbio(tls_.get()), input.data(), static_cast<int>(input.size()));
  }
}

Result<void> Channel::acceptTls(const TlsContext& context, const Patience& patience) {
  CCTL_CHECK(startTls(context));
  CCTL_TRY(const int done, runTls([this] { return SSL_accept(tls_.get()); }, patience));
  if (done == 0) return fail(Code::kUnreachable, "the client closed the connection");
  return {};
}

Result<void> Channel::connectTls(const TlsContext& context, const std::string& host,
                                 const Patience& patience) {
  CCTL_CHECK(startTls(context));
  SSL* tls = tls_.get();
  std::string name = host;
  if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(tls), name.c_str()) != 1) {
    SSL_set_hostflags(tls, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    if (SSL_set1_host(tls, name.c_str()) != 1) return fail(Code::kBadInput, "invalid host name");
    SSL_ctrl(tls, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data());
  }
  const Result<int> done = runTls([tls] { return SSL_connect(tls); }, patience);
  if (const long verdict = SSL_get_verify_result(tls); verdict != X509_V_OK)
    return fail(Code::kRefused, "the server's certificate is not trusted: {}",
                X509_verify_cert_error_string(verdict));
  if (!done) return fail(done.error());
  if (*done == 0)
    return fail(Code::kUnreachable, "the server closed the connection during the TLS handshake");
  return {};
}

Result<bool> Channel::read(std::string& into, const Patience& patience) {
  if (!tls_) return receive(into, patience);
  Block block;
  CCTL_TRY(const int got,
           runTls([&] { return SSL_read(tls_.get(), block.data(), kBlockSize); }, patience));
  into.append(block.data(), static_cast<size_t>(got));
  return got > 0;
}

Result<void> Channel::write(std::string_view bytes, const Patience& patience) {
  if (!tls_) return send(bytes, patience);
  while (!bytes.empty()) {
    const int size = static_cast<int>(std::min(bytes.size(), size_t{kBlockSize}));
    CCTL_TRY(const int sent,
             runTls([&] { return SSL_write(tls_.get(), bytes.data(), size); }, patience));
    if (sent == 0) return fail(Code::kUnreachable, "the peer closed the connection");
    bytes.remove_prefix(static_cast<size_t>(sent));
  }
  return {};
}

void Channel::finish(const Patience& patience) {
  // SSL_shutdown() returns 0 when it has sent the closure alert, which is all that is needed.
  if (tls_) (void)runTls([this] { return SSL_shutdown(tls_.get()) < 0 ? -1 : 1; }, patience);
  ::shutdown(fd(), SHUT_WR);
  for (std::string discarded; receive(discarded, patience).value_or(false);) discarded.clear();
}

}  // namespace cctl::http
