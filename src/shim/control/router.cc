#include "shim/control/router.h"

#include <nlohmann/json.hpp>

#include "base/build.h"
#include "base/version.h"

namespace cctl::shim {

KeptRequest Router::begin(std::string_view payload, const Responder& responder) {
  const auto json = parseJson(payload);
  if (!json) {
    responder.error(json.error());
    return nullptr;
  }
  const auto op = json->is_object() ? json->find("op") : json->end();
  const auto route =
      op != json->end() && op->is_string() ? routes_.find(op->get<std::string>()) : routes_.end();
  if (route != routes_.end() && isOlderRelease(responder.client(), cluster_release_) &&
      route->second.effect != protocol::RequestEffect::kNone)
    return reject(responder,
                  {Code::kRefused, upgradeClientText(responder.client(), cluster_release_)});
  if (route != routes_.end() && route->second.effect == protocol::RequestEffect::kChange &&
      make_room_)
    make_room_(route->first);
  if (route != routes_.end()) return route->second.handler(*json, responder);
  responder.error(
      {Code::kBadInput, fmt::format("this shim ({}) knows no such operation", kVersion)});
  return nullptr;
}

}  // namespace cctl::shim
