#include "shim/control/router.h"

#include <nlohmann/json.hpp>

#include "base/build.h"
#include "base/version.h"
#include "protocol/cluster_facts.h"

namespace cctl::shim {

KeptRequest Router::begin(std::string_view payload, const Responder& responder) {
  const auto json = parseJson(payload);
  if (!json) {
    responder.error(json.error());
    return nullptr;
  }
  const auto op = json->is_object() ? json->find("op") : json->end();
  const auto handler = op != json->end() && op->is_string() ? handlers_.find(op->get<std::string>())
                                                            : handlers_.end();
  if (handler != handlers_.end() && isOlderRelease(responder.client(), cluster_release_) &&
      protocol::isChange(handler->first))
    return reject(responder,
                  {Code::kRefused, upgradeClientText(responder.client(), cluster_release_)});
  if (handler != handlers_.end()) return handler->second(*json, responder);
  responder.error(
      {Code::kBadInput, fmt::format("this shim ({}) knows no such operation", kVersion)});
  return nullptr;
}

}  // namespace cctl::shim
