// The routes of a clusterctl that has CLUSTERCTL_SERVER: command lines and uploads.
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "ops/artifacts/admission.h"
#include "ops/artifacts/upload_cleanup.h"
#include "ops/checkout/job_settings.h"
#include "ops/teams/team_admission.h"
#include "ops/teams/team_request.h"
#include "serve/api/remote_command.h"
#include "serve/api/work_stream.h"

namespace cctl::serve {

struct PostedCommand {
  RemoteCommand command;
  CommandReach reach;
  release::UploadReader rest;  // of the body: a dry run of deploy may have an upload's header

  std::vector<std::string> services() const {
    std::set<std::string> names;
    for (const Target& target : reach.targets) names.insert(target.service.str());
    return {names.begin(), names.end()};
  }
};

namespace {

constexpr size_t kLongestCommandLine = 64U << 10U;
constexpr Millis kUploadSlotPatience{5'000};

using CheckedUpload = std::shared_ptr<const ops::ReleaseSource>;

// An operation on the master's sessions, for a token.
struct UploadOperation {
  UploadOperation(const Call& call, ops::EventSink& events, const CancelToken& cancel)
      : hosts(call.api.cluster.borrowHosts(events, &cancel)),
        registers(call.api.cluster.registers()),
        operation{*hosts,  registers, events, &cancel, identityOfToken(call.principal.name, ""),
                  "upload"} {
    operation.team = call.principal.limits.team;
  }

  const std::unique_ptr<ops::HostPool> hosts;
  ops::FencedRegisters registers;
  ops::Operation operation;
};

Result<std::shared_ptr<const TeamFiles>> readTeamFiles(const std::string& text) {
  CCTL_TRY(TeamFiles files, ops::decodeTeamFiles(text));
  return std::make_shared<const TeamFiles>(std::move(files));
}

std::shared_ptr<void> takeUploadSlot(const Call& call) {
  return call.api.uploads.take(1, Deadline::in(kUploadSlotPatience), call.gone);
}

http::Response tooManyUploads() { return errorResponse(429, "too many uploads are in progress"); }

// A team's upload needs the manifests that it has sent, because its service may be new.
Result<void> prepareUpload(ops::Operation& operation, const ServiceName& name,
                           const TeamFiles* sent) {
  CCTL_CHECK(ops::useTeamInventory(operation, sent));
  return ops::checkTeamOwns(operation, {name});
}

// `names` are the service and the version that the request was authorized for. They replace those
// of the header.
Result<CheckedUpload> checkUploadAs(const Call& call, release::UploadHeader header,
                                    const std::vector<std::string>& names, const TeamFiles* sent) {
  CCTL_TRY(header.release.service, parseServiceName(names[0]));
  CCTL_TRY(header.release.version, parseVersion(names[1]));
  SilentSink silent;
  UploadOperation upload(call, silent, call.gone);
  auto checked = prepareUpload(upload.operation, header.release.service, sent).and_then([&] {
    return ops::checkUpload(upload.operation, std::move(header), call.principal.limits);
  });
  if (checked) return std::make_shared<const ops::ReleaseSource>(std::move(*checked));
  if (checked.error().code == Code::kRefused)
    call.api.audit.noteRefusal(call.principal.name, call.text, checked.error().message);
  return fail(checked.error());
}

// `scratch` is null if only the header was sent.
Result<Json> storeUpload(const Call& call, ops::EventSink& events,
                         const ops::ReleaseSource& checked, const std::string* scratch,
                         std::string_view known_files, const TeamFiles* sent) {
  const ReleaseInfo& info = checked.info;
  if (scratch == nullptr && !exists(checked.store->filesDirectory(info.service, info.version)))
    return Json{{"stored", false}, {"known_files", release::knownFiles(*checked.store, info)}};
  // It continues if the client leaves, whose next attempt then need not send the files.
  UploadOperation upload(call, events, call.api.stopping);
  CCTL_CHECK(prepareUpload(upload.operation, info.service, sent));
  CCTL_CHECK(ops::admitUpload(upload.operation, checked, scratch, known_files));
  call.api.cluster.log(fmt::format("api: token {} uploaded {} {} with the digest {}",
                                   call.principal.name, info.service, info.version, info.digest));
  if (call.api.owns_store && scratch != nullptr)
    if (const auto trimmed = ops::trimMasterStore(upload.operation, info.service); !trimmed)
      events.warning("", "the master keeps its old releases: " + trimmed.error().message);
  return Json{{"stored", true}};
}

// `held` is kept until the command has ended.
http::Response streamCommand(const Call& call, const CommandCall& command,
                             const std::shared_ptr<void>& held) {
  const bool is_raw = http::findHeader(call.request.headers, kRawOutputHeader).has_value();
  return WorkStream::respond(
      call, [call, command, held, is_raw](WorkStream& stream) -> Result<Json> {
        const auto print = [&](const std::string& text) {
          is_raw ? stream.sendBytes(text) : stream.send("output", {{"text", text}});
        };
        CCTL_TRY(const int code,
                 call.api.runner.run(command, call.principal.name, stream, stream.cancel(), print));
        return Json{{"exit", code}};
      });
}

Answer streamDryRunOfUpload(const Call& call, CommandCall command) {
  if (command.words[0] != "deploy" || !command.dry_run || command.operands.size() != 2)
    return fail(Code::kUsage, "only a dry run of 'deploy SERVICE VERSION' takes a second line");
  const auto slot = takeUploadSlot(call);
  if (!slot) return tooManyUploads();
  CCTL_TRY(release::UploadHeader header, call.posted->rest.readHeader());
  CCTL_TRY(command.release,
           checkUploadAs(call, std::move(header), command.operands, command.team_files.get()));
  return streamCommand(call, command, slot);
}

Answer streamFollowedLogs(const Call& call, const CommandCall& command) {
  Filter filter;
  for (const Target& target : call.posted->reach.targets) {
    filter.service = target.service;
    filter.index = target.index;
  }
  for (const std::string& option : command.options)
    if (option.starts_with("--host=")) filter.host = HostName(option.substr(option.find('=') + 1));
  const auto threads = call.api.log_streams.takeThreads(loggedInstances(call.api, filter).size());
  if (!threads) return errorResponse(429, "too many different logs are being followed; close one");
  return streamCommand(call, command, threads);
}

}  // namespace

Result<Demand> readPostedCommand(Call& call) {
  release::UploadReader body(call.request.read_body);
  const size_t settings_size = call.principal.deploysForTeam()  ? ops::kLargestTeamFiles
                               : call.principal.limits.settings ? ops::kLargestJobSettings
                                                                : 0;
  CCTL_TRY(const std::string line, body.readLine(kLongestCommandLine + settings_size));
  CCTL_TRY(RemoteCommand command, decodeRemoteCommand(line));
  command.call.checkout = http::findHeader(call.request.headers, kCheckoutHeader).value_or("");
  CCTL_TRY(const CommandReach reach, checkRemoteCommand(command.call));
  CCTL_TRY(const bool has_upload, body.hasMore());
  Demand demand = demandOfCommand(reach);
  if (has_upload) demand.access = Access::kUpload;
  demand.has_settings = !command.call.settings.empty();
  if (demand.has_settings && call.principal.deploysForTeam()) {
    CCTL_TRY(command.call.team_files, readTeamFiles(std::exchange(command.call.settings, "")));
    if (demand.services.empty())  // a plan of all of them
      for (const ServiceName& name : command.call.team_files->names())
        demand.services.push_back(name.str());
  }
  command.call.services = demand.services;
  call.posted = std::make_shared<PostedCommand>(PostedCommand{command, reach, std::move(body)});
  if (reach.row->name == "alerts unsilence" && !command.call.operands.empty())
    CCTL_CHECK(addServiceOfSilence(call, command.call.operands.front(), demand));
  call.text = command.call.text();
  return demand;
}

Answer postCommand(const Call& call) {
  PostedCommand& posted = *call.posted;
  CommandCall& command = posted.command.call;
  command.reader = std::make_shared<Principal>(call.principal);
  CCTL_TRY(const bool has_upload, posted.rest.hasMore());
  if (has_upload) return streamDryRunOfUpload(call, command);
  if (posted.reach.row->changes && !command.dry_run)
    return startOperation(call, {.command = command,
                                 .services = posted.services(),
                                 .token = call.principal.name,
                                 .idempotency_key = posted.command.idempotency_key,
                                 .is_exclusive = true});
  if (std::ranges::count(command.options, "--follow") > 0) return streamFollowedLogs(call, command);
  CCTL_TRY(const auto threads, call.takeThreads(call.countHosts()));
  return streamCommand(call, command, threads);
}

Answer putRelease(const Call& call) {
  const auto slot = takeUploadSlot(call);
  if (!slot) return tooManyUploads();
  release::UploadReader body(call.request.read_body);
  std::shared_ptr<const TeamFiles> sent;
  if (call.principal.deploysForTeam()) {
    CCTL_TRY(sent, body.readLine(ops::kLargestTeamFiles).and_then(readTeamFiles));
  }
  CCTL_TRY(release::UploadHeader header, body.readHeader());
  const bool files_follow = header.files_follow;
  const std::string known_files = header.known_files;
  CCTL_TRY(const CheckedUpload checked,
           checkUploadAs(call, std::move(header), call.captures, sent.get()));
  // The work takes it, so that it is removed before the client learns the result.
  const auto received = std::make_shared<std::shared_ptr<const std::string>>();
  if (files_follow) {
    CCTL_TRY(*received, ops::receiveUpload(*checked, known_files, body));
  }
  if (!call.isStillAuthorized()) return errorResponse(401, "the token is revoked or expired");
  return WorkStream::respond(
      call, [call, slot, checked, received, known_files, sent](WorkStream& stream) {
        return storeUpload(call, stream, *checked, std::exchange(*received, nullptr).get(),
                           known_files, sent.get());
      });
}

}  // namespace cctl::serve
