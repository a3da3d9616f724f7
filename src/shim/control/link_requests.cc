#include "shim/control/link_requests.h"

namespace cctl::shim {

void addLinkRequests(Router& router, Links& links, Primaries& primaries) {
  router.add<protocol::PrimaryRequest>(
      [&primaries](const protocol::PrimaryRequest& request, const Responder& responder) {
        responder.reply(protocol::encodeReply(primaries.answer(request)));
        return KeptRequest();
      });
  router.add<protocol::LinksReserveRequest>(
      [&links](const protocol::LinksReserveRequest& request, const Responder& responder) {
        answer<protocol::ReservedLinks>(responder)(links.reserve(request));
        return KeptRequest();
      });
  router.add<protocol::LinksStoppedRequest>(
      [&links](const protocol::LinksStoppedRequest& request, const Responder& responder) {
        links.onStopped(request);
        responder.reply(protocol::encodeReply(protocol::Empty{}));
        return KeptRequest();
      });
  router.add<protocol::LinksRequest>(
      [&links](const protocol::LinksRequest&, const Responder& responder) {
        links.status("", [responder](std::vector<protocol::LinkStatus> found) {
          responder.reply(protocol::encodeReply(protocol::LinksReply{std::move(found)}));
        });
        return KeptRequest();
      });
}

}  // namespace cctl::shim
