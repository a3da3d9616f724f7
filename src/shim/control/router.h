// Decodes each control request and passes it to the handler that is registered for its type.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "protocol/messages.h"
#include "shim/control/control_server.h"

namespace cctl::shim {

struct Host;
class Supervisor;

// The parts of the shim that most handlers need.
struct Parts {
  Host& host;
  Supervisor& supervisor;
};

// A handler's result, kept until the request is answered or cancelled. May be null.
using KeptRequest = std::shared_ptr<Request>;

class Router {
 public:
  using Handler = std::function<KeptRequest(const Json&, const Responder&)>;

  // `handler` takes the decoded request and a Responder, and returns a KeptRequest.
  template <typename T, typename F>
  void add(F handler) {
    addRaw<T>([handler](const Json& json, const Responder& responder) {
      auto request = protocol::decode<T>(json);
      if (request) return KeptRequest(handler(*request, responder));
      responder.error(request.error().context(fmt::format("request \"{}\"", protocol::opOf<T>())));
      return KeptRequest();
    });
  }
  // `parts` must outlive the router.
  template <typename T>
  void add(const Parts& parts, KeptRequest (*handler)(const Parts&, const T&, const Responder&)) {
    add<T>([&parts, handler](const T& request, const Responder& responder) {
      return handler(parts, request, responder);
    });
  }
  template <typename T>
  void addRaw(Handler handler) {
    routes_[protocol::opOf<T>()] = {std::move(handler), protocol::effectOf<T>()};
  }

  // The changes of a client that is older are refused.
  void setClusterRelease(std::string release) { cluster_release_ = std::move(release); }
  const std::string& clusterRelease() const { return cluster_release_; }

  // `make_room` is called before each request that stops an instance or changes endpoints. Those
  // must work on a full disk.
  void beforeChanges(std::function<void(std::string_view op)> make_room) {
    make_room_ = std::move(make_room);
  }

  KeptRequest begin(std::string_view payload, const Responder& responder);

 private:
  struct Route {
    Handler handler{};
    protocol::RequestEffect effect{};
  };
  std::map<std::string, Route, std::less<>> routes_;
  std::string cluster_release_;
  std::function<void(std::string_view op)> make_room_;
};

// Returns a callback that replies with a result.
template <typename T>
auto answer(const Responder& responder) {
  return [responder](Result<T> outcome) {
    if (outcome)
      responder.reply(protocol::encodeReply(*outcome));
    else
      responder.error(outcome.error());
  };
}

// Replies with an error, for `return reject(responder, error);` in a handler.
inline KeptRequest reject(const Responder& responder, const Error& error) {
  responder.error(error);
  return nullptr;
}

}  // namespace cctl::shim
