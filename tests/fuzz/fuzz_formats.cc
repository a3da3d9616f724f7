// Fuzzes the parsers of what other programs send: HTTP, URLs, cron, the data archive, packs, the
// OpenSSH mux and the archives of releases.
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/ssh_wire.h"
#include "base/temp_dir.h"
#include "http/proxy.h"
#include "http/request.h"
#include "model/core/schedule.h"
#include "protocol/pack.h"
#include "release/decompressor.h"
#include "release/zip_directory.h"
#include "runner.h"
#include "shim/data/archive.h"
#include "shim/releases/packs.h"
#include "transport/openssh/mux_wire.h"

namespace cctl::fuzz {
namespace {

using namespace std::string_literals;

Fd fileWith(std::string_view bytes) {
  Fd file(::memfd_create("input", MFD_CLOEXEC));
  require(writeAll(file.get(), bytes) && ::lseek(file.get(), 0, SEEK_SET) == 0, "a memory file");
  return file;
}

const std::string& scratch() {
  static const TempDir directory = TempDir::create("clusterctl-fuzz").value();
  return directory.path();
}

// ---- HTTP and URLs

constexpr uint32_t kHeaderLimit = 1024;
constexpr uint64_t kBodyLimit = 512;

// The message, if the input has a whole one when it arrives in parts of this size.
std::optional<http::ParsedMessage> received(http::Parser::Kind kind, std::string_view input,
                                            size_t part) {
  const auto parser = http::Parser::create(kind, kHeaderLimit, kBodyLimit);
  std::string pending;
  for (size_t at = 0; at < input.size() && !parser->isDone(); at += part) {
    pending += input.substr(at, part);
    if (parser->parse(pending)) return std::nullopt;
    require(parser->isDone() || pending.size() <= kHeaderLimit, "unparsed input is bounded");
  }
  parser->endOfInput();
  return parser->isDone() ? std::optional(parser->message()) : std::nullopt;
}

std::optional<http::ParsedMessage> checkMessage(http::Parser::Kind kind, const std::string& input,
                                                Mutator& random) {
  auto whole = received(kind, input, input.size());
  const auto parts = received(kind, input, random.below(40) + 1);
  if (!whole) return std::nullopt;
  require(whole->body.size() <= kBodyLimit, "the body is bounded");
  for (const auto& [name, value] : whole->headers)
    require((name + value).find_first_of("\r\n") == std::string::npos, "a header is one line");
  if (parts)
    require(parts->target == whole->target && parts->headers == whole->headers &&
                parts->body == whole->body,
            "the size of the parts does not change the message");
  return whole;
}

void checkTarget(std::string_view text) {
  for (const std::string& segment :
       http::parseRequestTarget(text).value_or(http::RequestTarget()).path)
    require(!segment.empty() && segment != ".." && !segment.contains('/'), "a segment is one name");
}

Target httpRequest() {
  return {{"GET /v1/health/service/web?tag=a%20b&wait=1m HTTP/1.1\r\nHost: [::1]:8470\r\n\r\n",
           "\r\nHEAD http://example.com:80/healthz HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
           "OPTIONS * HTTP/1.1\r\nHost: a\r\nX-Folded: one\r\n two\r\n\r\n",
           "POST /a HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n{}",
           ("POST /a HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n"
            "2;x=\"y\"\r\nhi\r\n0\r\nTrailer: z\r\n\r\n")},
          [](const std::string& input, Mutator& random) {
            const auto message = checkMessage(http::Parser::Kind::kRequest, input, random);
            if (!message) return;
            const auto request = http::requestOf(*message);
            if (!request) return;
            require(request->target.starts_with('/') || request->target == "*", "it has a path");
            checkTarget(request->target);
          }};
}

Target httpReply() {
  return {{"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nConnection: close\r\n\r\n{}",
           "HTTP/1.0 404 Not Found\r\nX-Folded: one\r\n two\r\n\r\nuntil the end",
           "HTTP/1.1 100 Continue\r\n\r\n", "HTTP/1.1 204 \r\n\r\n",
           "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2;x\r\nhi\r\n0\r\nA: z\r\n\r\n"},
          [](const std::string& input, Mutator& random) {
            checkMessage(http::Parser::Kind::kResponse, input, random);
            checkMessage(http::Parser::Kind::kResponseToHead, input, random);
          }};
}

Target url() {
  return {{"https://Example.com:8443/a/b%2Bc?x=1+2&y#z", "HTTP://[fe80::1]?a", "http://10.0.0.1:/",
           "http://user:p%40ss@proxy:3128/", ".example.com, 10.0.0.0/8,::1/128", "/a/../%2f?=&"},
          [](const std::string& input, Mutator&) {
            checkTarget(input);
            for (const char* host : {"10.0.0.1", "::1", "a.example.com"}) {
              (void)http::proxyFor({false, {host}, "/"}, {"proxy", "", input});
              (void)http::proxyFor({true, {host}, "/"}, {"", input, ""});
            }
            const auto parsed = parseUrl(input);
            if (!parsed) return;
            const std::string text = "http://" + parsed->authority.text() + parsed->target;
            const auto again = parseUrl(text);
            require(again && again->authority.host == parsed->authority.host &&
                        again->authority.port == parsed->authority.port &&
                        again->target == parsed->target,
                    "a URL that is written out means the same");
            require(text.find_first_of(" \r\n") == std::string::npos, "it fits a request line");
          }};
}

// ---- cron

Target cron() {
  return {{"*/15 8-18 * * mon-fri", "0 0 29 feb sun", "5/10 0,30 2 1-31/2 jan-dec 7", "@weekly",
           "*/60 22-2,5 * * 5#2", "30 2 * * sat-sun"},
          [](const std::string& input, Mutator& random) {
            const auto schedule = parseCron(input);
            const auto doubts = cronDoubts(input);
            if (!schedule) return;
            const std::chrono::sys_seconds change(std::chrono::seconds(1'800'000'000));
            const WallTime after = change + Millis(random.below(400'000'000)) - Millis(200'000'000);
            const auto next = nextCronRun(*schedule, after, [&](std::chrono::sys_seconds time) {
              return std::chrono::hours(time < change ? 2 : 1);
            });
            require(next ? *next > after : !doubts.empty(), "it runs later, or gets a warning");
          }};
}

// ---- the data archive

std::string bigEndian(uint64_t number) {
  std::string bytes;
  for (int shift = 56; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  return bytes;
}
std::string counted(const std::string& text) { return bigEndian(text.size()) + text; }
std::string dataEntry(char kind, const std::string& name) {
  const std::string owner = bigEndian(0) + counted("root");
  return kind + counted(name) + bigEndian(0750) + bigEndian(1) + bigEndian(2) + owner + owner;
}

Target dataArchive() {
  const std::string top = std::string(shim::packed::kMagic) + dataEntry('d', "");
  const std::string file = dataEntry('f', "file") + bigEndian(2) + "bhi";
  return {
      {top + dataEntry('d', "sub") + file + "eh" + counted("same") + counted("sub/file") + "e",
       top + dataEntry('f', "hole") + bigEndian(70'000) + "zz" + dataEntry('p', "fifo") + "e",
       top + dataEntry('l', "up") + counted("..") + dataEntry('d', "up") + file + "ee",
       top + dataEntry('l', "up") + counted("..") + "h" + counted("x") + counted("up/kept") + "e"},
      [](const std::string& input, Mutator&) {
        static const shim::HostAccounts accounts{shim::Accounts(""), shim::Accounts("")};
        static const std::string kept = scratch() + "/kept";
        static const bool is_written = replaceFile(kept, "kept").has_value();
        const std::string before = stampOf(kept);
        const std::string tree = scratch() + "/tree";
        (void)shim::unpackTree(fileWith(input).get(), tree, accounts);
        struct stat info{};
        require(is_written && ::stat(kept.c_str(), &info) == 0 && info.st_nlink == 1 &&
                    stampOf(kept) == before,
                "a file outside is untouched");
        require(removeTree(tree) && listDir(scratch()).value().size() == 1,
                "nothing is created outside");
      }};
}

// ---- packs and the archives of releases

// RFC 8878: one segment of five bytes, with a raw block and a repeated byte.
const std::string kZstdFrame = "\x28\xb5\x2f\xfd\x20\x05\x10\0\0hi\x1b\0\0!"s;

Target pack() {
  const std::string magic(protocol::kPackMagic);
  const std::string plain = protocol::encodeSegmentHeader({5, kZstdFrame.size()}) + kZstdFrame;
  const std::string patch =
      protocol::encodeSegmentHeader({5, kZstdFrame.size(), 1, 4, std::string(64, 'a')}) +
      kZstdFrame;
  const auto decode = [](const std::string& input) {
    static const std::string base = scratch() + "/base";
    static const bool is_written = replaceFile(base, "the base").has_value();
    const std::string path = scratch() + "/pack";
    const Fd file = openFile(path, O_WRONLY | O_CREAT | O_TRUNC).value();
    require(is_written && writeAll(file.get(), input), "the pack is written");
    return shim::decodePack(
        path, [](const std::string&) { return base; },
        [](std::string_view bytes) -> Result<void> {
          require(bytes.size() <= protocol::kMaxSegmentSize, "a segment is bounded");
          return {};
        });
  };
  require(decode(magic + patch + plain).has_value(), "the corpus is valid");
  return {{magic + plain, magic + patch + plain, protocol::encodePackHead(plain) + patch},
          [decode](const std::string& input, Mutator&) { (void)decode(input); }};
}

Target releaseArchive() {
  const std::string gzip = "\x1f\x8b\x08\0\0\0\0\0\0\x03\xcb\xc8\x04\0\xac\x2a\x93\xd8\x02\0\0\0"s;
  const auto zeros = [](size_t count) { return std::string(count, '\0'); };
  const std::string local = "PK\3\4" + zeros(22) + "\1\0\0\0a"s;
  const std::string record = "PK\1\2" + zeros(24) + "\1\0\x0c\0"s + zeros(10) +
                             "\xff\xff\xff\xff"
                             "a\1\0\x08\0"s +
                             zeros(8);
  const std::string end = "PK\5\6" + zeros(8) + "\x3b\0\0\0\x1f\0\0\0\0\0"s;
  const std::string end64 =
      "PK\6\6" + zeros(36) + "\x3b" + zeros(7) + "\x1f" + zeros(7) + "PK\6\7" + zeros(16);
  require(release::readZipChecksums(fileWith(local + record + end64 + end).get()).has_value(),
          "the corpus is valid");
  return {{gzip + gzip + zeros(2), kZstdFrame + kZstdFrame, local + record + end,
           local + record + end64 + end},
          [](const std::string& input, Mutator&) {
            const Fd file = fileWith(input);
            if (const auto decompressor = release::Decompressor::open(file.get()))
              for (int block = 0; block < 16 && !decompressor->next().value_or("").empty();)
                ++block;
            (void)release::readZipChecksums(file.get());
          }};
}

// ---- the OpenSSH mux

struct HalfReader final : ssh::ChannelListener {
  size_t onData(std::string_view bytes, bool) override { return bytes.size() / 2; }
  void onEof() override {}
  void onClose() override {}
  void onExitStatus(int) override {}
  void onExitSignal(std::string_view) override {}
};

std::string muxPacket(char type, const std::string& fields) {
  std::string packet;
  putString(packet, std::string{'\0', type} + "\0\0\0\0"s + fields);
  return packet;
}

Target mux() {
  const std::string greeting = "\0\0\0\x08\0\0\0\1\0\0\0\4\0\0\0\x08\x80\0\0\x0f\0\0\0\0"s;
  const std::string open = greeting + muxPacket(91, "\0\0\0\7\0\0\1\0\0\0\0\x10"s);
  return {
      {open + muxPacket(99, "") + muxPacket(94, "\0\0\0\2hi"s) +
           muxPacket(95, "\0\0\0\1\0\0\0\2no"s) + muxPacket(93, "\0\0\1\0"s) + muxPacket(96, "") +
           muxPacket(98,
                     "\0\0\0\x0b"
                     "exit-status\0\0\0\0\1"s) +
           muxPacket(97, ""),
       open + muxPacket(100, "") +
           muxPacket(98,
                     "\0\0\0\x0b"
                     "exit-signal\1\0\0\0\4TERM"s),
       greeting + muxPacket(92, "\0\0\0\1\0\0\0\2no"s)},
      [](const std::string& input, Mutator& random) {
        std::array<int, 2> ends{};
        require(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()) == 0,
                "a socket pair");
        Fd ours(ends[0]);
        const Fd master(ends[1]);
        (void)::send(master.get(), input.data(), input.size(), MSG_NOSIGNAL);
        ::shutdown(master.get(), SHUT_WR);
        if (!ssh::enterProxyMode(ours.get(), Deadline::never(), nullptr)) return;
        const auto wire = ssh::makeMuxWire(std::move(ours), [] { return "closed"; });
        const ssh::ChannelSpec spec{ssh::ChannelSpec::Kind::kExec, "true"};
        HalfReader listener;
        auto channel = wire->newChannel(spec, listener);
        while (!wire->lost()) {
          if (channel->open() == ssh::Progress::kDone) channel->exec();
          wire->receive();
          std::array<char, 64> buffer{};
          require(channel->write("request") <= 7, "it accepts no more than it is given");
          channel->read(buffer.data(), buffer.size(), random.oneIn(2));
          wire->flush();
        }
        channel.reset();
        wire->shutDown();
      }};
}

}  // namespace

const Targets& allTargets() {
  static const Targets all = {{"http-request", httpRequest},
                              {"http-reply", httpReply},
                              {"url", url},
                              {"cron", cron},
                              {"data-archive", dataArchive},
                              {"pack", pack},
                              {"release-archive", releaseArchive},
                              {"mux", mux}};
  return all;
}

}  // namespace cctl::fuzz

#ifndef CLUSTERCTL_LIBFUZZER
int main(int argc, char** argv) {
  return cctl::fuzz::runFuzzer(cctl::fuzz::allTargets(), argc, argv);
}
#endif
