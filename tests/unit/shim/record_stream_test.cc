#include "shim/chain/record_stream.h"

#include <doctest/doctest.h>

#include <utility>

namespace cctl::shim {
namespace {

// Two ends that have exchanged their greetings. The receiver's offset is in its output.
struct ChainEnds {
  explicit ChainEnds(const ChainSecret& of_receiver = {"key", "digest"}, char nonce = 's')
      : sender(RecordStream::End::kSender, {"key", "digest"}, std::string(kChainNonceSize, nonce)),
        receiver(RecordStream::End::kReceiver, of_receiver, std::string(kChainNonceSize, 'r')) {
    REQUIRE(receiver.feed(std::exchange(sender.output, {}), content));
    receiver.seal(encodeChainOffset(70'000));
  }

  RecordStream sender;
  RecordStream receiver;
  std::string content;
};

TEST_CASE("chain records: the offset and the content arrive, however the bytes are split") {
  ChainEnds ends;
  REQUIRE(ends.sender.feed(ends.receiver.output, ends.content));
  CHECK(decodeBigEndian(std::exchange(ends.content, {})) == 70'000);
  const std::string pack(2 * kChainRecordSize + 5, 'p');
  ends.sender.seal(pack);
  CHECK_FALSE(ends.sender.output.contains("pppppppp"));
  for (size_t at = 0; at < ends.sender.output.size(); at += 1'001)
    REQUIRE(ends.receiver.feed(ends.sender.output.substr(at, 1'001), ends.content));
  CHECK(ends.content == pack);
}

TEST_CASE("chain records: another key, another pack and a replay prove nothing") {
  for (ChainEnds ends : {ChainEnds({"other", "digest"}), ChainEnds({"key", "other"})}) {
    CHECK_FALSE(ends.sender.feed(ends.receiver.output, ends.content));
    CHECK_FALSE(ends.sender.isProven());
  }
  ChainEnds later({"key", "digest"}, 't');
  CHECK_FALSE(later.sender.feed(ChainEnds().receiver.output, later.content));
}

TEST_CASE("chain records: a changed, dropped or repeated record yields no content") {
  ChainEnds ends;
  REQUIRE(ends.sender.feed(ends.receiver.output, ends.content));
  ends.sender.seal("first");
  const std::string first = std::exchange(ends.sender.output, {});
  ends.sender.seal("second");
  const auto content_of = [&](const std::string& bytes) {
    std::string content;
    (void)RecordStream(ends.receiver).feed(bytes, content);
    return content;
  };
  CHECK(content_of(first + ends.sender.output) == "firstsecond");
  CHECK(content_of(ends.sender.output).empty());
  CHECK(content_of(first + first) == "first");
  for (size_t i = 0; i < first.size(); ++i) {
    std::string changed = first + ends.sender.output;
    changed[i] ^= 1;
    CHECK(content_of(changed).empty());
  }
}

}  // namespace
}  // namespace cctl::shim
