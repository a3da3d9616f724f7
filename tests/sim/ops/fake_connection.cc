#include "sim/ops/fake_connection.h"

namespace cctl::opsim {
namespace {

using protocol::FrameKind;

// Answers each request before write() returns.
class InlineStream final : public ssh::Stream {
 public:
  using Send = std::function<Result<Answer>(const std::string&, const CancelToken*)>;

  explicit InlineStream(Send deliver) : deliver_(std::move(deliver)) {}

  Result<void> write(std::string_view bytes, Deadline, const CancelToken* cancel) override {
    if (ended_) return fail(*ended_);
    decoder_.feed(bytes);
    CCTL_TRY(const std::optional<protocol::Frame> frame, decoder_.next());
    if (!frame || frame->kind != FrameKind::kRequest) return {};
    const Result<Answer> answer = deliver_(frame->payload, cancel);
    if (!answer) {
      ended_ = answer.error();
      on_close_(*ended_);
      return fail(*ended_);
    }
    if (answer->reply.empty()) return {};
    on_data_(answer->frames(frame->id));
    return {};
  }
  Result<size_t> read(char*, size_t, Deadline, const CancelToken*) override { return 0; }
  void setOnData(std::function<void(std::string_view)> on_data) override {
    on_data_ = std::move(on_data);
  }
  void setOnClose(std::function<void(const Error&)> on_close) override {
    on_close_ = std::move(on_close);
  }
  void pause(bool) override {}
  void closeWrite() override {}
  void close() override {}

 private:
  Send deliver_;
  protocol::FrameDecoder decoder_;
  std::function<void(std::string_view)> on_data_;
  std::function<void(const Error&)> on_close_;
  std::optional<Error> ended_;
};

}  // namespace

FakeConnection::FakeConnection(FakeHost& fake, const Inventory& inventory, Deliver deliver)
    : FakeConnection(fake, inventory,
                     std::make_unique<InlineStream>(
                         [this, send = std::move(deliver)](const std::string& request,
                                                           const CancelToken* cancel) {
                           return send(*this, request, cancel);
                         })) {}

FakeConnection::FakeConnection(FakeHost& fake, const Inventory& inventory,
                               std::unique_ptr<ssh::Stream> stream)
    : host(fake), session_(fake.sessions), connection_(fake.connections) {
  name = HostName(fake.name);
  root = inventory.root;
  published_address = inventory.findHost(name)->publishedAddress().value_or(fake.address);
  hello.protocol = protocol::kProtocolVersion;
  hello.cluster = inventory.cluster;
  hello.host = fake.name;
  hello.user = "root";
  hello.boot_hook_problem = fake.boot_hook_problem;
  hello.watched = fake.watched;
  shim = std::make_unique<ops::ShimClient>(std::move(stream), fake.name);
}

Result<ssh::ExecResult> FakeConnection::exec(const ssh::ExecRequest&, Deadline,
                                             const CancelToken*) {
  if (sessionEnded()) link_failure = Error{Code::kUnreachable, host.name + ": connection lost"};
  if (link_failure) return fail(*link_failure);
  ssh::ExecResult result;
  result.out =
      "clusterctl-facts 1\nmachine=x86_64\nkernel=6.1.0\nlibc=glibc 2.36\nexists=/bin/sh\n"
      "exists=/usr/bin/runc\nexists=/usr/bin/pasta\npath=/dev/net/tun\n"
      "exists=/usr/sbin/haproxy\nuser=app\nclusterctl-facts end\n";
  return result;
}

}  // namespace cctl::opsim
