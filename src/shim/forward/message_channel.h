// One end of the connection between a supervisor and a forwarder: lines of JSON on a Unix stream
// socket, some with a descriptor attached. It never blocks, except in awaitInput().
#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "base/cancel.h"
#include "protocol/messages.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

struct ChannelMessage {
  std::string op;
  const Json& json;
  Fd socket;  // invalid if none was attached

  // nullopt if it is another message, or a malformed one.
  template <typename T>
  std::optional<T> as() const {
    if (op != protocol::opOf<T>()) return std::nullopt;
    auto decoded = protocol::decode<T>(json);
    return decoded ? std::optional<T>(std::move(*decoded)) : std::nullopt;
  }
};

class MessageChannel {
 public:
  // Only `on_close` may destroy the channel. `loop` must outlive it.
  MessageChannel(EventLoop& loop, Fd socket, std::function<void(ChannelMessage)> on_message,
                 std::function<void()> on_close);
  MessageChannel(const MessageChannel&) = delete;
  MessageChannel& operator=(const MessageChannel&) = delete;

  // `attached` is a descriptor of which the other side gets a copy, or -1.
  template <typename T>
  void send(const T& message, int attached = -1) {
    sendLine(protocol::encodeRequest(message), attached);
  }
  // Whether messages wait because the other side does not read.
  bool isCongested() const { return !output_.empty(); }
  // Handles the next input outside the loop. False if none came, or if the other side has gone.
  bool awaitInput(Deadline deadline);

 private:
  struct Output {
    std::string bytes;
    Fd attached;
  };

  void sendLine(std::string line, int attached);
  void flush();
  bool receive();
  void deliver(std::string_view line);

  Fd socket_;
  std::function<void(ChannelMessage)> on_message_;
  std::function<void()> on_close_;
  std::deque<Output> output_;
  std::string input_;
  std::deque<Fd> received_;  // for lines that are not complete yet
  Watch watch_;
};

// For a process without an event loop. False unless the socket took the whole message.
bool sendWithSocket(const Fd& connection, const std::string& message, const Fd& attached);

// 0 if it is not known.
int peerPidOf(const Fd& socket);
// The user of the process that connected this Unix socket, or that listens at its other end.
std::optional<unsigned> peerUserOf(const Fd& socket);

}  // namespace cctl::shim
