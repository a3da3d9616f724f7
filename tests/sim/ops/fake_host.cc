#include "sim/ops/fake_host.h"

#include <algorithm>
#include <csignal>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "model/core/route.h"
#include "protocol/backups.h"
#include "protocol/containers.h"
#include "protocol/data_copy.h"
#include "protocol/diagnostics.h"
#include "protocol/file_list.h"
#include "protocol/frame.h"
#include "protocol/generation_edits.h"
#include "protocol/host_room.h"
#include "protocol/layer_files.h"
#include "protocol/names_patch.h"
#include "protocol/pre_stop.h"
#include "protocol/recheck.h"
#include "protocol/releases.h"
#include "protocol/runs.h"
#include "protocol/shared_files.h"
#include "protocol/staging.h"
#include "protocol/watch.h"
#include "shim/decide/lifecycle.h"
#include "sim/ops/fake_release.h"

namespace cctl::opsim {
namespace {

using namespace protocol;  // NOLINT(google-build-using-namespace): this file implements it

// One request. Each serve() overload is one operation of the protocol.
class Handler {
 public:
  Handler(FakeHost& host, WallTime now, const Programs& programs)
      : host_(host), now_(now), programs_(programs) {}

  Answer handle(const Json& json) {
    const std::string op = json.value("op", "");
    const bool known =
        tryEach<StatusRequest, GenerationRequest, NamesPushRequest, NamesPatchRequest, NamesRequest,
                ConnectionsRequest, AllocateRequest, PrepareRequest, StartRequest, StopRequest,
                RestartRequest, ReconfigureRequest, SignalRequest, ForgetRequest, FenceRequest,
                PushRequest, SpecPutRequest, SpecGetRequest, HooksRequest, ViewsRequest,
                SettingsRequest, StaleViewsRequest, PortsRequest, ReachRequest, SecretsPutRequest,
                SecretsGetRequest, SecretsRemoveRequest, NatRequest, RecheckRequest, PreStopRequest,
                ReleasesRequest, ReleaseShowRequest, ReleaseReadRequest, ReleaseRemoveRequest,
                OfferRequest, HostFactsRequest, UnstagedRequest, DataInfoRequest, DataReadRequest,
                DataWriteRequest, DataCommitRequest, BackupRequest, LineageRequest, LoadRequest,
                SnapshotsRequest, RestoreRequest, PrepareRestoreRequest, RevertRestoreRequest,
                RunRequest, RunAwaitRequest, IngressRequest, IngressPutRequest, ImageShareRequest,
                ImagePinRequest, SpecsTrimRequest, LayerFilesRequest, SharedFilesRequest>(op, json);
    if (!known) answer_.reply = encodeError({Code::kBadInput, "the fake shim does not know " + op});
    host_.followOwners(now_, programs_);
    return std::move(answer_);
  }

 private:
  template <typename... Requests>
  bool tryEach(const std::string& op, const Json& json) {
    return ((op == opOf<Requests>() && (answer<Requests>(json), true)) || ...);
  }

  template <typename Request>
  void answer(const Json& json) {
    const auto reply =
        decode<Request>(json).and_then([&](const Request& request) { return serve(request); });
    answer_.accepted = reply.has_value() || unsaved_;
    answer_.reply = reply ? encodeReply(*reply) : encodeError(reply.error());
  }

  Result<void> fence(const std::string& service, const Caller& caller) {
    if (caller.token == 0) return {};
    uint64_t& highest = host_.tokens[service];
    if (caller.token < highest)
      return fail(Code::kLocked, "{}: the lock was taken over by another operation", service);
    highest = caller.token;
    return {};
  }

  Result<FakeInstance*> find(const InstanceRef& ref, const Caller& caller) {
    CCTL_CHECK(fence(ref.service, caller));
    const auto found = host_.instances.find(ref);
    if (found == host_.instances.end())
      return fail(Code::kNotFound, "{}/{} is not there", ref.service, ref.index);
    return &found->second;
  }

  // 0 means the current generation, or else the newest prepared one.
  static Result<int> choose(const FakeInstance& instance, int number) {
    if (number == 0) number = instance.current;
    if (number == 0)
      for (const auto& [candidate, generation] : instance.generations)
        if (generation.spec && !(generation.spec->backup && generation.spec->backup->only_restores))
          number = candidate;
    const auto found = instance.generations.find(number);
    if (found == instance.generations.end() || !found->second.spec)
      return fail(Code::kNotFound, "no prepared generation");
    return number;
  }

  Result<void> needRoom() const {
    if (host_.disk_full) return fail(Code::kNoSpace, "No space left on device");
    return {};
  }

  // With a full disk the shim acts, but reports that it could not record the action.
  template <typename Reply>
  Result<Reply> saved(Reply reply) {
    unsaved_ = host_.disk_full;
    CCTL_CHECK(needRoom());
    return reply;
  }

  int end(const InstanceRef& ref, FakeGeneration& generation) {
    // A command that has just seen a process down cannot know that it is back.
    const bool is_just_back = generation.restarts > 0 && now_ - generation.since < Millis(200);
    if (generation.ready() && !is_just_back)
      answer_.ended.push_back({ref, generation.ports, generation.unready_pid != generation.pid});
    return host_.stop(generation, now_) ? 1 : 0;
  }

  static Result<void> checkMayStart(FakeInstance& instance, const Caller& caller,
                                    bool in_handover) {
    if (instance.in_handover && caller.token == 0) return fail(Code::kRefused, "it is in a move");
    instance.in_handover = in_handover;
    return {};
  }

  Result<StartReply> start(const InstanceRef& ref, FakeInstance& instance, int number) {
    if (!host_.isDataOpen(*instance.generations.at(number).spec))
      return fail(Code::kRefused, "it waits for the data of its owner");
    instance.held = false;
    if (instance.generations.at(number).spec->stateful) host_.noted.insert(ref);
    if (host_.replaced_versions.contains(ref) &&
        host_.replaced_versions.at(ref) == instance.generations.at(number).spec->version)
      host_.replaced_versions.erase(ref);
    host_.start(instance, number, now_, programs_);
    const std::optional<StartReply> reply = host_.startReply(ref, number);
    if (!reply) answer_.awaited = {ref, number};
    return saved(reply.value_or(StartReply{}));
  }

  Result<int> rewrite(const ReconfigureRequest& request) {
    const GenerationSpec& spec = request.spec;
    CCTL_TRY(FakeInstance * instance, find({spec.service, spec.index}, request.caller));
    CCTL_TRY(const int number, choose(*instance, spec.generation));
    CCTL_CHECK(needRoom());
    FakeGeneration& generation = instance->generations.at(number);
    generation.spec = std::make_shared<GenerationSpec>(reconfigured(*generation.spec, spec));
    return number;
  }

  Result<HostStatus> serve(const StatusRequest& request) {
    for (const InstanceStatus& one : host_.statuses(request.service))
      answer_.items.push_back(encodeReply(one));
    HostStatus status;
    status.host = host_.name;
    status.now = now_;
    status.memory_total = host_.memory;
    status.cpus = host_.cpus;
    status.disk_total = host_.disk_total;
    status.disk_free = host_.disk_free;
    return status;
  }

  Result<GenerationSpec> serve(const GenerationRequest& request) {
    CCTL_TRY(const FakeInstance* instance, find(request.instance, {}));
    CCTL_TRY(const int number, choose(*instance, request.generation));
    return *instance->generations.at(number).spec;
  }

  Result<AllocateReply> serve(const AllocateRequest& request) {
    CCTL_CHECK(fence(request.instance.service, request.caller));
    FakeInstance& instance = host_.instances[request.instance];
    instance.in_handover |= host_.moved_away.erase(request.instance) > 0;
    FakeGeneration generation;
    for (const PortWish& wish : request.ports) {
      int& port = generation.ports[wish.name] = wish.fixed;
      for (const auto& [number, older] : instance.generations)
        if (wish.socket && port == 0 && older.up && older.ports.contains(wish.name))
          port = older.ports.at(wish.name);
      if (port == 0) port = request.pool_low + host_.next_port++;
    }
    instance.generations[instance.next] = generation;
    return saved(AllocateReply{instance.next++, generation.ports, instance.current});
  }

  Result<Empty> serve(const PrepareRequest& request) {
    const GenerationSpec& spec = request.spec;
    CCTL_TRY(FakeInstance * instance, find({spec.service, spec.index}, request.caller));
    const auto generation = instance->generations.find(spec.generation);
    if (generation == instance->generations.end())
      return fail(Code::kNotFound, "generation {} was not allocated", spec.generation);
    if (!spec.no_release && !host_.releases.contains({spec.service, spec.version}))
      return fail(Code::kNotFound, "{} {} is not installed", spec.service, spec.version);
    CCTL_CHECK(needRoom());
    generation->second.spec = std::make_shared<GenerationSpec>(spec);
    return Empty{};
  }

  Result<StartReply> serve(const StartRequest& request) {
    CCTL_TRY(FakeInstance * instance, find(request.instance, request.caller));
    CCTL_TRY(const int number, choose(*instance, request.generation));
    CCTL_CHECK(checkMayStart(*instance, request.caller, request.in_handover));
    return start(request.instance, *instance, number);
  }

  Result<StartReply> serve(const RestartRequest& request) {
    CCTL_TRY(FakeInstance * instance, find(request.instance, request.caller));
    CCTL_TRY(const int number, choose(*instance, 0));
    CCTL_CHECK(checkMayStart(*instance, request.caller, false));
    if (request.files) CCTL_CHECK(rewrite(*request.files));
    end(request.instance, instance->generations.at(number));
    return start(request.instance, *instance, number);
  }

  Result<StopReply> serve(const StopRequest& request) {
    CCTL_TRY(FakeInstance * instance, find(request.instance, request.caller));
    if (request.generation != 0 && !instance->generations.contains(request.generation))
      return fail(Code::kNotFound, "no generation {}", request.generation);
    const bool holds =
        request.hold && (request.generation == 0 || request.generation == instance->current);
    if (holds) {
      instance->held = true;
      instance->held_by = request.caller.by;
    }
    for (const InstanceStatus& one : host_.statuses(""))
      if (request.in_handover && one.data_of == request.instance.service && one.pid != 0)
        host_.stopped_late.insert(one.service);
    StopReply reply;
    for (auto& [number, generation] : instance->generations) {
      if (holds) generation.waits = false;
      if (request.generation == 0 || number == request.generation)
        reply.stopped += end(request.instance, generation);
    }
    passOnCurrent(*instance, request.back_to);
    instance->in_handover |= request.in_handover;
    return request.in_handover ? reply : saved(reply);
  }

  // When the current generation was stopped, the newest one that still serves takes its place.
  static void passOnCurrent(FakeInstance& instance, int back_to) {
    auto& all = instance.generations;
    if (all.contains(instance.current) && all.at(instance.current).up) return;
    const auto serving = std::find_if(all.rbegin(), all.rend(), [](const auto& one) {
      return one.second.up && one.second.was_ready;
    });
    if (serving != all.rend())
      instance.current = serving->first;
    else if (all.contains(back_to) && all.at(back_to).spec)
      instance.current = back_to;
  }

  Result<StopReply> serve(const ForgetRequest& request) {
    CCTL_TRY(FakeInstance * instance, find(request.instance, request.caller));
    StopReply reply;
    for (auto& [number, generation] : instance->generations)
      reply.stopped += end(request.instance, generation);
    const bool has_guests = std::ranges::count(host_.statuses(""), request.instance.service,
                                               &InstanceStatus::data_of) > 0;
    if (has_guests && (instance->in_handover || request.data_moved))
      host_.moved_away.insert(request.instance);
    return host_.instances.extract(request.instance).mapped().in_handover ? reply : saved(reply);
  }

  Result<Empty> serve(const ReconfigureRequest& request) {
    CCTL_TRY(const int number, rewrite(request));
    const InstanceRef ref{request.spec.service, request.spec.index};
    if (request.signal != 0) reload(host_.instances.at(ref).generations.at(number));
    return Empty{};
  }

  Result<Empty> serve(const SignalRequest& request) {
    CCTL_TRY(FakeInstance * instance, find(request.instance, request.caller));
    const auto current = instance->generations.find(instance->current);
    if (current == instance->generations.end() || current->second.pid == 0)
      return fail(Code::kFailed, "{}/{} does not run", request.instance.service,
                  request.instance.index);
    if (request.signal == SIGKILL) host_.killProcess(current->second, now_);
    if (request.reload) reload(current->second);
    return Empty{};
  }

  // The fake hook succeeds, unless it is /bin/false.
  Result<Empty> serve(const PreStopRequest& request) {
    CCTL_TRY(FakeInstance * instance, find(request.instance, request.caller));
    const auto found = instance->generations.find(request.generation);
    if (found == instance->generations.end() || !found->second.ready()) return Empty{};
    if (const auto& hook = found->second.spec->pre_stop; hook && hook->argv.front() == "/bin/false")
      return fail(Code::kFailed, "pre_stop failed: /bin/false: exit status 1");
    return Empty{};
  }

  void reload(FakeGeneration& generation) const {
    if (generation.pid == 0) return;
    const OnReload reaction = programs_(*generation.spec, host_.name).on_reload;
    if (reaction == OnReload::kEnds) host_.killProcess(generation, now_);
    if (reaction == OnReload::kFailsCheck) generation.unready_pid = generation.pid;
  }

  Result<RecheckReply> serve(const RecheckRequest& request) const {
    const auto instance = host_.instances.find(request.instance);
    if (instance == host_.instances.end() ||
        !instance->second.generations.contains(request.generation))
      return fail(Code::kNotFound, "{}/{} does not run", request.instance.service,
                  request.instance.index);
    const FakeGeneration& generation = instance->second.generations.at(request.generation);
    if (!generation.ready()) return RecheckReply{false, "it is not ready"};
    return generation.unready_pid == generation.pid ? RecheckReply{false, "503"} : RecheckReply{};
  }

  Result<Empty> serve(const FenceRequest& request) {
    CCTL_CHECK(fence(request.service, request.caller));
    return saved(Empty{});
  }

  Result<PushReply> serve(const PushRequest& request) {
    const std::pair key(request.service, request.version);
    const bool is_new = !host_.releases.contains(key);
    if (is_new) CCTL_CHECK(needRoom());
    if (host_.releases.try_emplace(key, request.digest).first->second != request.digest)
      return fail(Code::kRefused, "{} {} is installed with other content", key.first, key.second);
    answer_.items.push_back(encodeReply(PushNeed{}));
    if (is_new) host_.arrivals[key] = now_;
    return PushReply{is_new, 0};
  }

  Result<Empty> serve(const ImageShareRequest& request) {
    const std::pair key(request.service, request.version);
    const bool has_twin = std::ranges::any_of(request.processes, [&](const std::string& process) {
      const auto twin = host_.releases.find({process, request.version});
      return twin != host_.releases.end() && twin->second == request.digest;
    });
    if (!releasesAreImages() || !has_twin || host_.releases.contains(key) || host_.disk_full)
      return fail(Code::kNotFound, "the host has no such image to share");
    host_.releases[key] = request.digest;
    host_.arrivals[key] = now_;
    return {};
  }

  static Result<Empty> serve(const ImagePinRequest&) { return {}; }

  Result<Empty> serve(const ReleasesRequest& request) {
    for (const auto& [key, digest] : host_.releases)
      if (request.service.empty() || request.service == key.first)
        answer_.items.push_back(
            encodeReply(InstalledRelease{key.first, key.second, digest, host_.arrivals[key]}));
    return {};
  }

  Result<ReleaseContents> serve(const ReleaseShowRequest& request) const {
    const auto release = host_.releases.find({request.service, request.version});
    if (release == host_.releases.end()) return fail(Code::kNotFound, "it is not there");
    ReleaseContents contents{release->second, {}};
    for (const auto& [path, content] : releaseFilesOf(request.version))
      contents.files.push_back({path, sha256Hex(content), content.size(), true, ""});
    return contents;
  }

  Result<Empty> serve(const ReleaseReadRequest& request) {
    std::string data;
    for (const auto& [path, content] : releaseFilesOf(request.version))
      if (request.path == path || request.path == kWholeRelease) data += content;
    answer_.data = std::move(data);
    return {};
  }

  Result<Empty> serve(const ReleaseRemoveRequest& request) {
    for (const InstanceStatus& one : host_.statuses(request.service))
      if (one.version == request.version && (one.current || one.pid != 0))
        return fail(Code::kRefused, "it is in use");
    host_.releases.erase({request.service, request.version});
    return {};
  }

  Result<OfferReply> serve(const OfferRequest& request) const {
    OfferReply reply;
    const auto release = host_.releases.find({request.service, request.version});
    reply.has_release = release != host_.releases.end() && release->second == request.digest;
    reply.has_spec = host_.specs.contains(request.spec_digest);
    if (!reply.has_release || !reply.has_spec) reply.facts = {"x86_64", "2.36", request.fact_names};
    return reply;
  }

  static Result<HostFactsReply> serve(const HostFactsRequest& request) {
    HostFactsReply reply{"x86_64", "2.36", request.names};
    std::erase(reply.found, "user:absent");
    return reply;
  }

  Result<UnstagedReply> serve(const UnstagedRequest& request) const {
    UnstagedReply reply;
    for (const StagedDeploy& one : request.deploys) {
      CCTL_TRY(const OfferReply has,
               serve(OfferRequest{one.service, one.version, one.digest, one.spec_digest}));
      if (!has.has_spec || (!has.has_release && !one.digest.empty()))
        reply.services.push_back(one.service);
    }
    return reply;
  }

  Result<Empty> serve(const SecretsPutRequest& request) {
    CCTL_CHECK(fence(request.service, request.caller));
    CCTL_CHECK(needRoom());
    for (const std::string& spec : {request.spec_digest, std::string()})
      host_.secrets[{request.service, spec}] = {request.spec_digest, request.values};
    return Empty{};
  }

  Result<StoredSecrets> serve(const SecretsGetRequest& request) const {
    const auto found = host_.secrets.find({request.service, request.spec_digest});
    if (found == host_.secrets.end())
      return fail(Code::kNotFound, "no secrets of {} are stored", request.service);
    return found->second;
  }

  Result<Empty> serve(const SecretsRemoveRequest& request) {
    CCTL_CHECK(fence(request.service, request.caller));
    std::erase_if(host_.secrets,
                  [&](const auto& one) { return one.first.first == request.service; });
    return Empty{};
  }

  static Result<NatReply> serve(const NatRequest&) { return NatReply(); }

  Result<RunResult> serve(const RunRequest& request) {
    CCTL_CHECK(fence(request.spec.service, request.caller));
    CCTL_CHECK(needRoom());
    host_.runs[request.id] = request.spec.schedule ? "task" : request.spec.version;
    return serve(RunAwaitRequest{request.spec.service, request.id});
  }

  Result<RunResult> serve(const RunAwaitRequest& request) const {
    if (!host_.runs.contains(request.id)) return fail(Code::kNotFound, "no such run");
    RunResult result;
    result.end = RunEnd::kExited;
    result.exit_status = host_.bad_disk || request.id.starts_with(host_.failing_hook + "-") ? 1 : 0;
    return result;
  }

  Result<IngressStatus> serve(const IngressRequest&) const {
    std::vector<std::string> secrets;
    for (const std::string& digest : host_.ingress.secrets)
      if (host_.secrets.contains({kIngressSecrets, digest})) secrets.push_back(digest);
    return IngressStatus{
        .table = digestOfTable(host_.ingress),
        .secrets = secrets,
        .has_proxy = !host_.statuses(kIngressService).empty(),
        .problem = "",
        .format = kIngressTableFormat,
        .http2 = host_.ingress_listener.http2,
        .has_default_certificate = !host_.ingress_listener.default_certificate.empty()};
  }

  Result<Empty> serve(const IngressPutRequest& request) {
    if (request.table == host_.ingress && !request.listener) return Empty{};
    if (request.table != host_.ingress && request.replaces != digestOfTable(host_.ingress))
      return fail(Code::kConflict, "it has another table");
    CCTL_CHECK(needRoom());
    host_.ingress = request.table;
    host_.ingress_listener = listenerAfter(request, host_.ingress_listener);
    return Empty{};
  }

  Result<DataInfo> serve(const DataInfoRequest& request) const {
    DataInfo info;
    info.empty = !host_.data.contains(request.instance);
    info.is_noted = host_.noted.contains(request.instance);
    if (!info.empty) info.space = 1;
    if (!info.empty && host_.reaches_snapshot) info.storage.filled = {"data"};
    if (host_.disk_full) info.free = 0;
    return info;
  }

  static Result<LayerFilesReply> serve(const LayerFilesRequest&) { return {}; }
  static Result<SharedFilesReply> serve(const SharedFilesRequest&) { return {}; }

  void beginNewCopy(const InstanceRef& owner) {
    host_.followOwners(now_, programs_, owner);
    ++host_.data_copies[owner];
  }

  // Only the digest of the data travels.
  Result<DataSummary> serve(const DataReadRequest& request) {
    CCTL_CHECK(fence(request.instance.service, request.caller));
    const auto found = host_.data.find(request.instance);
    if (found == host_.data.end()) return fail(Code::kNotFound, "no data directory");
    return DataSummary{found->second};
  }

  Result<DataSummary> serve(const DataWriteRequest& request) {
    CCTL_CHECK(fence(request.instance.service, request.caller));
    CCTL_CHECK(needRoom());
    answer_.items.push_back(encodeReply(Empty{}));
    return DataSummary{};
  }

  Result<DataCommitReply> serve(const DataCommitRequest& request) {
    CCTL_CHECK(fence(request.instance.service, request.caller));
    beginNewCopy(request.instance);
    host_.data[request.instance] = request.digest;
    return DataCommitReply{};
  }

  // The supervisor's simulator has the backups themselves.
  Result<BackupReply> serve(const BackupRequest& request) {
    if (!host_.reaches_snapshot) host_.lineages[request.instance].epoch = 1;
    return BackupReply();
  }

  Result<Empty> serve(const LineageRequest& request) {
    BackupLineage& own = host_.lineages[request.instance];
    if (own.epoch == request.replaces) own = request.lineage;
    return Empty();
  }

  Result<LoadReply> serve(const LoadRequest& request) {
    const FakeGeneration* generation = host_.currentGeneration(request.instance);
    if (generation == nullptr || !generation->isPrimary())
      return fail(Code::kRefused, "it is no longer the primary");
    host_.lineages[request.instance].epoch = request.epoch + 1;
    return LoadReply();
  }

  Result<SnapshotList> serve(const SnapshotsRequest& request) const {
    if (!host_.reaches_snapshot ||
        !(request.repository.url.ends_with("/0") || request.repository.url.ends_with("/primary")))
      return SnapshotList();
    return SnapshotList{
        {{.id = sha256Hex(""), .epoch = 1, .is_complete = true, .is_dump = true, .version = "1"}},
        1};
  }

  Result<PrepareRestoreReply> serve(const PrepareRestoreRequest&) const {
    if (host_.disk_full) return fail(Code::kRefused, "the snapshot does not fit");
    return PrepareRestoreReply();
  }

  // The real shim completes a restore or undoes it, so this one takes no time.
  Result<RestoreReply> serve(const RestoreRequest& request) {
    const InstanceRef& ref = request.instance;
    CCTL_CHECK(serve(StopRequest{
        .instance = ref, .hold = false, .caller = request.caller, .in_handover = true}));
    CCTL_CHECK(needRoom());
    FakeHost::Restore& restore =
        host_.restores[ref] = {request.caller.token, {}, host_.noted.contains(ref)};
    if (host_.data.contains(ref)) restore.previous = host_.data.at(ref);
    const FakeGeneration* replaced = host_.currentGeneration(ref);
    if (replaced != nullptr && replaced->spec->version != request.snapshot.version &&
        host_.instances.at(ref).generations.at(request.generation).spec->version ==
            request.snapshot.version)
      host_.replaced_versions[ref] = replaced->spec->version;
    beginNewCopy(ref);
    host_.data[ref] = kRestoredData;
    return RestoreReply();
  }

  Result<Empty> serve(const RevertRestoreRequest& request) {
    const InstanceRef& ref = request.instance;
    CCTL_CHECK(fence(ref.service, request.caller));
    const auto restore = host_.restores.extract(ref);
    if (!restore || restore.mapped().token != request.caller.token) return {};
    std::ignore = serve(
        StopRequest{.instance = ref, .hold = false, .caller = request.caller, .in_handover = true});
    beginNewCopy(ref);
    host_.data.erase(ref);
    if (restore.mapped().previous) host_.data[ref] = *restore.mapped().previous;
    if (!restore.mapped().was_noted) host_.noted.erase(ref);
    return {};
  }

  Result<Empty> serve(const SpecPutRequest& request) {
    if (host_.specs.contains(request.digest)) return Empty{};
    CCTL_CHECK(needRoom());
    host_.specs[request.digest] = std::make_shared<std::string>(request.text);
    host_.spec_order[request.service].push_back(request.digest);
    return Empty{};
  }

  // Fake instances keep all their generations, so only those that a status lists count.
  Result<Empty> serve(const SpecsTrimRequest& request) {
    CCTL_CHECK(fence(request.service, request.caller));
    std::vector<std::string>& order = host_.spec_order[request.service];
    std::set<std::string> kept(request.keep.begin(), request.keep.end());
    for (size_t i = 0; i < order.size(); ++i)
      if (order.size() - i <= request.keep_newest) kept.insert(order[i]);
    for (const InstanceStatus& one : host_.statuses(request.service)) kept.insert(one.spec_digest);
    for (const std::string& digest : order)
      if (!kept.contains(digest)) host_.specs.erase(digest);
    std::erase_if(order, [&](const std::string& digest) { return !kept.contains(digest); });
    if (const auto newest = host_.secrets.find({request.service, ""});
        newest != host_.secrets.end())
      kept.insert(newest->second.spec_digest);
    std::erase_if(host_.secrets, [&](const auto& one) {
      return one.first.first == request.service && !kept.contains(one.second.spec_digest);
    });
    return {};
  }

  Result<SpecText> serve(const SpecGetRequest& request) const {
    const auto found = host_.specs.find(request.digest);
    if (found == host_.specs.end()) return fail(Code::kNotFound, "no such spec");
    return SpecText{*found->second};
  }

  Result<NamesReply> serve(const NamesPushRequest& request) {
    bool changed = false;
    for (const NamedService& service : request.services) {
      const auto known = host_.names.find(service.service);
      if (service.revision <= (known == host_.names.end() ? 0 : known->second.revision)) continue;
      host_.names[service.service] = service;
      changed = true;
    }
    return changed ? saved(NamesReply{}) : NamesReply{};
  }

  Result<NamesPatchReply> serve(const NamesPatchRequest& request) {
    NamesPushRequest whole;
    NamesPatchReply reply;
    for (const PatchedService& one : request.services) {
      const auto known = host_.names.find(one.service);
      const NamedService has = known == host_.names.end() ? NamedService() : known->second;
      if (auto patched = applyPatches(one, has.revision, has.endpoints.text))
        whole.services.push_back(std::move(*patched));
      else
        reply.mismatched.push_back(one.service);
    }
    CCTL_CHECK(serve(whole));
    return reply;
  }

  Result<NamesReply> serve(const NamesRequest& request) const {
    NamesReply reply;
    for (const auto& [name, service] : host_.names)
      if (request.service.empty() || request.service == name)
        reply.services.push_back(
            {name, service.revision, request.revisions ? JsonText{"[]"} : service.endpoints});
    return reply;
  }

  Result<Empty> serve(const HooksRequest& request) {
    host_.settings.hooks = request.hooks;
    return Empty{};
  }

  Result<Empty> serve(const ViewsRequest& request) {
    host_.settings.views = request.views;
    return Empty{};
  }

  Result<SettingsReply> serve(const SettingsRequest&) const {
    SettingsReply reply = host_.settings;
    reply.view_problems = staleViews();
    return reply;
  }

  Result<StaleViewsReply> serve(const StaleViewsRequest&) const {
    return StaleViewsReply{staleViews(), {}, false};
  }

  std::vector<std::string> staleViews() const {
    std::vector<std::string> stale;
    for (const protocol::View& view : host_.settings.views)
      if (host_.proxy_stuck) stale.push_back("view " + view.path + ": its reload failed");
    return stale;
  }

  static Result<ConnectionsReply> serve(const ConnectionsRequest&) { return ConnectionsReply{}; }

  Result<PortsReply> serve(const PortsRequest& request) const {
    return PortsReply{bound(request.ports, true)};
  }

  Result<ReachReply> serve(const ReachRequest& request) const {
    // A fake host does not know its neighbors' ports, and no firewall lies between them.
    const std::string network = host_.address.substr(0, host_.address.rfind('.') + 1);
    if (request.address != host_.address && request.address != "127.0.0.1" &&
        request.address.starts_with(network))
      return ReachReply{request.ports};
    return ReachReply{bound(request.ports, request.address.starts_with("127."))};
  }

  // Those of `ports` that a process listens on.
  std::vector<int> bound(std::vector<int> ports, bool on_loopback) const {
    std::set<int> open;
    for (const auto& [ref, instance] : host_.instances)
      for (const auto& [number, generation] : instance.generations)
        for (const auto& [name, port] : generation.ports)
          if (generation.ready() &&
              (on_loopback || generation.program.behavior != Behavior::kLoopbackOnly))
            open.insert(port);
    std::erase_if(ports, [&](int port) { return !open.contains(port); });
    return ports;
  }

  FakeHost& host_;
  WallTime now_;
  const Programs& programs_;
  Answer answer_;
  bool unsaved_ = false;
};

}  // namespace

Answer FakeHost::handle(const Json& request, WallTime now, const Programs& programs) {
  if (const auto own = handlers.find(request.value("op", "")); own != handlers.end())
    return own->second(*this, request);
  return Handler(*this, now, programs).handle(request);
}

std::vector<InstanceStatus> FakeHost::statuses(const std::string& service) const {
  std::vector<InstanceStatus> all;
  for (const auto& [ref, instance] : instances) {
    if (!service.empty() && ref.service != service) continue;
    for (const auto& [number, generation] : instance.generations) {
      const bool current = number == instance.current;
      const bool stopped = generation.state == InstanceState::kStopped;
      if (!generation.spec || (stopped && !current)) continue;
      InstanceStatus status;
      status.service = ref.service;
      status.index = ref.index;
      status.generation = number;
      status.version = generation.spec->version;
      status.release_digest = generation.spec->release_digest;
      status.spec_digest = generation.spec->spec_digest;
      status.state = generation.state;
      status.current = current;
      status.wanted = generation.up;
      status.waits = current && !instance.held && (generation.waits || instance.in_handover);
      status.crash_loop = generation.life && generation.life->state.retries_slowly &&
                          !generation.life->state.atRest();
      status.pid = generation.pid;
      status.since = generation.since;
      status.ports = generation.ports;
      status.restarts = hides_restarts ? 0 : generation.restarts;
      if (const auto& life = generation.life; life && life->record.crashes > 0 && !hides_restarts)
        status.crashes = {life->record.crashes, life->record.crashing_since};
      if (generation.last_exit) status.last_exit = *generation.last_exit;
      if (generation.pid == 0 && !stopped) status.note = generation.problem;
      if (current && stopped && instance.held) status.note = "stopped by " + instance.held_by;
      if (current && stopped && instance.held) status.stopped_by = instance.held_by;
      status.stateful = generation.spec->stateful;
      status.has_pre_stop = generation.spec->pre_stop.has_value();
      status.data_of = generation.spec->data_of;
      status.awaits_owner = status.is_requested = generation.is_parked && generation.up;
      if (generation.spec->schedule) status.job.emplace();
      if (!generation.spec->primary_probe.empty())
        status.member = {.probe = generation.spec->primary_probe,
                         .is_known = generation.ready(),
                         .is_primary = generation.isPrimary(),
                         .since = generation.since,
                         .lapse = generation.ready() && (generation.lagging_pid == generation.pid ||
                                                         refused_by_primary.contains(ref.service))
                                      ? "503"
                                      : ""};
      if (status.member && generation.spec->backup)
        status.backup = {.overdue_at = WallTime(std::chrono::years(200)),
                         .lineage = lineages.contains(ref) ? lineages.at(ref) : BackupLineage()};
      if (const auto& checks = generation.checks) {
        status.failing_check = checks->failing;
        if (checks->due_restart) status.restart_turn = checks->due_restart->turn();
      }
      status.has_data = data.contains(ref);
      all.push_back(std::move(status));
    }
  }
  return all;
}

const FakeGeneration* FakeHost::currentGeneration(const protocol::InstanceRef& ref) const {
  const auto instance = instances.find(ref);
  if (instance == instances.end() || instance->second.current == 0) return nullptr;
  return &instance->second.generations.at(instance->second.current);
}

void FakeHost::wipe() {
  powerOff();
  instances.clear();
  tokens.clear();
  releases.clear();
  specs.clear();
  spec_order.clear();
  names.clear();
  secrets.clear();
  data.clear();
  noted.clear();
  restores.clear();
  moved_away.clear();
  settings = {};
  ingress = {};
  watched = disk_full = false;
}

void FakeHost::powerOff() {
  powered = gets_turns = false;
  ++sessions;
  for (auto& [ref, instance] : instances)
    for (auto& [number, generation] : instance.generations) {
      generation.state = protocol::InstanceState::kStopped;
      generation.up = false;
      generation.pid = 0;
      generation.due = WallTime::max();
      generation.life.reset();
      generation.checks.reset();
    }
}

void FakeHost::boot(WallTime now, const Programs& programs) {
  powered = true;
  shim_runs = true;
  confirm_by = now + Millis(15'000);
  for (auto& [ref, instance] : instances) {
    if (instance.held || instance.current == 0) continue;
    FakeGeneration& current = instance.generations.at(instance.current);
    const protocol::GenerationSpec& spec = *current.spec;
    current.waits =
        spec.boot_waits || instance.in_handover || (watched && (spec.stateful || spec.schedule));
    if (!current.waits) start(instance, instance.current, now, programs);
  }
  followOwners(now, programs);
}

const FakeGeneration* FakeHost::listening(const protocol::InstanceRef& ref,
                                          const std::map<std::string, int>& ports) const {
  const auto instance = instances.find(ref);
  if (instance == instances.end()) return nullptr;
  const FakeGeneration* newest = nullptr;
  for (const auto& [number, generation] : instance->second.generations)
    if (generation.ready() && generation.ports == ports) newest = &generation;
  return newest;
}

std::string Answer::frames(uint32_t id) const {
  std::string all = data.empty() ? "" : encodeFrame(FrameKind::kData, id, data);
  for (const std::string& item : items) all += encodeFrame(FrameKind::kItem, id, item);
  return all + encodeFrame(FrameKind::kReply, id, reply);
}

bool changesInstances(const std::string& op) {
  static const std::set<std::string> kOps = {opOf<AllocateRequest>(), opOf<PrepareRequest>(),
                                             opOf<StartRequest>(),    opOf<StopRequest>(),
                                             opOf<RestartRequest>(),  opOf<SignalRequest>(),
                                             opOf<ForgetRequest>(),   opOf<ReconfigureRequest>()};
  return kOps.contains(op);
}

bool changesHost(const std::string& op) {
  return changesInstances(op) || op == opOf<FenceRequest>() || op == opOf<PushRequest>() ||
         op == opOf<ImageShareRequest>() || op == opOf<NamesPushRequest>() ||
         op == opOf<NamesPatchRequest>();
}

}  // namespace cctl::opsim
