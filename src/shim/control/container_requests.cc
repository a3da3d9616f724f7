#include "shim/control/container_requests.h"

#include <fmt/ranges.h>

#include "base/file.h"
#include "base/split.h"
#include "protocol/containers.h"
#include "shim/container/network_trial.h"
#include "shim/host.h"
#include "shim/launch/command.h"
#include "shim/nat/host_setup.h"
#include "shim/nat/keeper.h"
#include "shim/prepare/container_plan.h"

namespace cctl::shim {
namespace {

constexpr Millis kTrialTimeout{12'000};
constexpr Millis kVersionTimeout{2'000};

// Debian 12's pasta, which has the fault, prints no version. Debian 13's has this option.
bool isOldPasta(const CommandResult& help) {
  return !help.output.empty() && !help.output.contains("--map-host-loopback");
}

class ContainerTrial final : public Request {
 public:
  ContainerTrial(Host& host, const protocol::ContainerTrialRequest& request,
                 const Responder& responder) {
    const auto on_version = [this, responder](const CommandResult& result) {
      protocol::ContainerTrialReply reply{.warnings = warnings_};
      if (isOldPasta(result))
        reply.warnings.emplace_back(
            "with this pasta, outbound connections can hang or end early; a service that uses it "
            "should have `network: nat`");
      responder.reply(protocol::encodeReply(reply));
    };
    const auto on_trial = [=, this, &host](const CommandResult& result) {
      for (const std::string_view line : splitAt(result.output, "\n"))
        if (line.starts_with(kTrialWarning))
          warnings_.emplace_back(line.substr(kTrialWarning.size()));
      const std::optional<NatState> nat = readNatState();
      if (result.succeeded() && request.private_network && !(nat && nat->problem.empty())) {
        command_ = startTool(host.loop, {"pasta", "--help"}, "", kVersionTimeout, on_version);
        return;
      }
      if (nat) warnings_.insert(warnings_.end(), nat->warnings.begin(), nat->warnings.end());
      protocol::ContainerTrialReply reply{.warnings = warnings_};
      if (result.not_started)
        reply.problem = result.describe();
      else if (!result.succeeded())
        reply.problem = fmt::format("a trial container failed ({}): {}", result.describe(),
                                    fmt::join(result.exit.last_lines, " "));
      responder.reply(protocol::encodeReply(reply));
    };
    command_ = startCommand(host.loop, host.launcher(), planContainerTrial(host, request),
                            kTrialTimeout, on_trial);
  }

 private:
  std::vector<std::string> warnings_;
  std::unique_ptr<Command> command_;
};

class NatSetUp final : public Request {
 public:
  NatSetUp(Host& host, const Responder& responder)
      : command_(startNatSetUp(host.loop, [&host, responder](const CommandResult& result) {
          const NatState state = readNatState().value_or(NatState());
          protocol::NatReply reply{state.problem, state.warnings};
          if (!result.succeeded())
            reply.problem =
                fmt::format("{}: {}", result.describe(), fmt::join(result.exit.last_lines, " "));
          const std::string mark = natMarkPath(host.root);
          if (reply.problem.empty() && !exists(mark) && replaceFile(mark, "", 0600, Sync::kNo))
            reply.changes = describeSetUp(state);
          host.on_container();
          responder.reply(protocol::encodeReply(reply));
        })) {}

 private:
  static std::string describeSetUp(const NatState& state) {
    return fmt::format(
        "containers use {}/{} and the nftables table `ip {}`; forwarding is on for them, and {} "
        "accepts "
        "their interfaces {}*; 'unbootstrap' removes all that",
        ipv4Text(state.range), kNatPrefixLength, kNatTable,
        state.in_firewalld ? "firewalld" : "iptables, if installed,", kNatInterfacePrefix);
  }

  std::unique_ptr<Command> command_;
};

}  // namespace

void addContainerRequests(Router& router, const Parts& parts) {
  router.add<protocol::NatRequest>(
      [&parts](const protocol::NatRequest&, const Responder& responder) {
        return std::make_shared<NatSetUp>(parts.host, responder);
      });
  router.add<protocol::ContainerTrialRequest>(
      [&parts](const protocol::ContainerTrialRequest& request, const Responder& responder) {
        return std::make_shared<ContainerTrial>(parts.host, request, responder);
      });
}

}  // namespace cctl::shim
