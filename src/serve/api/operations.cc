#include "serve/api/operations.h"

#include <algorithm>
#include <array>
#include <exception>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "ops/state/audit.h"
#include "serve/api/action_basis.h"
#include "serve/api/authenticator.h"
#include "serve/api/handlers.h"
#include "serve/api/repeater.h"
#include "serve/api/waivers.h"

namespace cctl::serve {
namespace {

using ops::kEventKindNames;

constexpr Millis kRecordPollInterval{500};
constexpr std::ptrdiff_t kMostRunningOfTeam = 4;  // so that no team takes all of kMostRunning

// A reader puts the subject in front, and the error of a host names that host already.
std::string textWithoutSubject(const ops::OpEvent& event) {
  return about(event.subject, event.text).substr(about(event.subject, "").size());
}

Json runningJson(const std::string& id, const ActionRequest& request, WallTime began) {
  const CommandCall& command = request.command;
  return {{"format", 1},
          {"id", id},
          {"action", fmt::format("{}", fmt::join(command.words, " "))},
          {"service", request.service()},
          {"host", request.host},
          {"command", ops::withoutTypedArguments(command.text())},
          {"by", request.token},
          {"dry_run", command.dry_run},
          {"state", "running"},
          {"began", formatTime(began)},
          {"ended", nullptr},
          {"exit", nullptr},
          {"error", nullptr}};
}

std::string teamOfRequest(const ActionRequest& request) {
  return request.command.reader ? request.command.reader->limits.team : "";
}

// Equal for equal keys: on all masters if the request is exclusive, and otherwise on this one.
std::string idOfRequest(const ActionRequest& request, const std::string& owner) {
  if (request.idempotency_key.empty()) return randomHex(8);
  return sha256Hex(fmt::format("{} {} {}", request.is_exclusive ? "" : owner, request.token,
                               request.idempotency_key))
      .substr(0, 16);
}

// Returns the command of the operation that has the id already, if there is one.
Result<std::optional<std::string>> claimOperation(registry::Registers& registers,
                                                  const std::string& id, const std::string& owner,
                                                  const ActionRequest& request) {
  const WallTime now = SystemClock().wall();
  Json json = runningJson(id, request, now);
  json.update({{"progress", Json::array()}, {"result", nullptr}});
  CCTL_TRY(
      const OperationRecord stored,
      writeOperationRecord(registers, {id, owner, request.services, now, false, {dumpJson(json)}}));
  if (stored.owner == owner && !stored.has_ended) return std::nullopt;
  return Json::parse(stored.operation.text).value("command", "");
}

Result<Json> recordedJson(registry::Registers& registers, const std::string& id, uint64_t after) {
  CCTL_TRY(const OperationRecord record, readOperationRecord(registers, id));
  if (record.isLost(SystemClock().wall()))
    return fail(Code::kUnknownOutcome, "the master that ran operation {} has not reported since {}",
                id, formatTime(record.renewed));
  Json json = Json::parse(record.operation.text);
  if (!record.has_ended) json["reported"] = formatTime(record.renewed);
  std::erase_if(json.at("progress").get_ref<Json::array_t&>(),
                [&](const Json& entry) { return entry.at("number").get<uint64_t>() <= after; });
  return json;
}

// A defect in one operation must not end the master, as an exception that leaves a thread would.
Result<void> catchingDefects(const std::function<void()>& work) {
  try {
    work();
    return {};
  } catch (const std::exception& error) {
    return fail(Code::kError, "internal error: {}; please report it", error.what());
  }
}

}  // namespace

ops::OpEvent eventOfProgress(const Json& entry) {
  const auto* const kind = std::ranges::find(kEventKindNames, entry.value("kind", ""));
  return {kind == kEventKindNames.end()
              ? ops::OpEventKind::kStep
              : static_cast<ops::OpEventKind>(kind - kEventKindNames.begin()),
          entry.at("subject"), entry.at("text"),
          entry.at("details").get<std::vector<std::string>>(), entry.value("service", "")};
}

Json progressJson(const ops::OpEvent& event, uint64_t number) {
  Json entry = {{"number", number},
                {"at", formatTime(SystemClock().wall())},
                {"kind", kEventKindNames.at(static_cast<size_t>(event.kind))},
                {"subject", event.subject},
                {"text", textWithoutSubject(event)},
                {"details", event.details}};
  if (!event.service.empty()) entry["service"] = event.service;
  return entry;
}

ApiOperation::ApiOperation(std::string id, std::string owner, ActionRequest request,
                           ClusterAccess& cluster, CommandRunner& runner, ChangeFeed& feed)
    : id_(std::move(id)),
      owner_(std::move(owner)),
      request_(std::move(request)),
      began_(SystemClock().wall()),
      feed_(feed),
      thread_(&ApiOperation::run, this, std::ref(cluster), std::ref(runner)) {}

ApiOperation::~ApiOperation() { thread_.join(); }

bool ApiOperation::hasEnded() const {
  const std::lock_guard lock(mutex_);
  return !cancel_;
}

std::shared_ptr<const CancelToken> ApiOperation::next() {
  const std::lock_guard lock(mutex_);
  return cancel_ ? changed_.next() : nullptr;
}

void ApiOperation::cancel(const std::string& token) {
  const std::lock_guard lock(mutex_);
  if (cancel_ && interrupted_by_.empty()) interrupted_by_ = token;
  if (cancel_) cancel_->cancel();
}

Json ApiOperation::describe(const std::optional<Ending>& ending) const {
  Json json = runningJson(id_, request_, began_);
  if (!interrupted_by_.empty()) json["interrupted_by"] = interrupted_by_;
  if (ending && !request_.command.terminal)
    json.update({{"went_through", ending->verdict.went_through},
                 {"summary", ending->verdict.summary},
                 {"waivers", ending->waivers},
                 {"basis", ending->basis},
                 {"stale", ending->is_stale}});
  if (ending)
    json.update({{"state", ending->exit == 0 ? "succeeded" : "failed"},
                 {"ended", formatTime(ending->at)},
                 {"exit", ending->exit},
                 {"error", ending->error ? Json(*ending->error) : Json()}});
  return json;
}

Json ApiOperation::describeFully(const std::optional<Ending>& ending, uint64_t after) const {
  Json json = describe(ending);
  json["progress"] = Json::array();
  uint64_t number = progress_count_ - progress_.size();
  for (const JsonText& entry : progress_)
    if (++number > after) json["progress"].push_back(Json::parse(entry.text));
  json["result"] = ending ? Json::parse(ending->result.text) : Json();
  if (!ending || !request_.command.terminal) return json;
  json["output"] = ending->output;
  if (ending->unprinted) json["code"] = codeName(*ending->unprinted);
  return json;
}

Json ApiOperation::summaryJson() const {
  const std::lock_guard lock(mutex_);
  return describe(ending_);
}

Json ApiOperation::fullJson(uint64_t after) const {
  const std::lock_guard lock(mutex_);
  return describeFully(ending_, after);
}

void ApiOperation::record(ClusterAccess& cluster, const std::optional<Ending>& ending) {
  if (request_.command.dry_run) return;
  std::unique_lock lock(mutex_);
  Json json = describeFully(ending, 0);
  lock.unlock();
  const auto stored = writeOperationRecord(
      cluster.registers(), {id_, owner_, request_.services, SystemClock().wall(),
                            ending.has_value(), shortenedOperation(std::move(json))});
  if (stored && stored->cancel) cancel(stored->cancelled_by);
  if (!stored && ending)
    cluster.log(fmt::format("api: other masters will not know the result of operation {}: {}", id_,
                            stored.error().message));
}

void ApiOperation::onEvent(const ops::OpEvent& event) {
  const std::lock_guard lock(mutex_);
  const Json entry = progressJson(event, ++progress_count_);
  progress_.push_back({dumpJson(entry)});
  if (progress_.size() > kProgressKept) progress_.pop_front();
  Json json = describe(ending_);
  json["progress"] = Json::array({entry});
  feed_.publish("operation", json);
  changed_.notify();
}

bool ApiOperation::wouldGoAhead(CommandRunner& runner, const CommandCall& dry_run) {
  if (cancel_->cancelled()) return false;
  SilentSink silent;
  Json printed;
  const Result<int> code =
      runner.run(dry_run, request_.token, silent, *cancel_,
                 [&](const std::string& text) { printed = parseJson(text).value_or(Json()); });
  return code && runner.verdictOf(*code, printed).went_through;
}

ApiOperation::Ending ApiOperation::runCommand(ClusterAccess& cluster, CommandRunner& runner) {
  Ending ending;
  CommandCall command = request_.command;
  const auto check_basis = [&](const Inventory& inventory, Moment moment) -> Result<void> {
    if (request_.basis.empty()) return {};
    CCTL_TRY(const bool holds, basisHolds(cluster.registers(), inventory, request_, moment));
    ending.is_stale = !holds;
    if (holds) return {};
    return fail(Code::kStalePlan, "nothing was changed, because the dry run is out of date");
  };
  // Again under the lock, because the command may have waited for another one.
  command.authorize = [&](const Inventory& inventory) -> Result<void> {
    if (request_.command.authorize) CCTL_CHECK(request_.command.authorize(inventory));
    return check_basis(inventory, Moment::kUnderLock);
  };
  command.interrupted_by = [this] {
    const std::lock_guard lock(mutex_);
    return interrupted_by_;
  };
  const std::shared_ptr<const Inventory> known = cluster.model().inventory();
  // Before the dry run, so that a change during it makes it stale.
  if (command.dry_run && !command.terminal)
    ending.basis = readBasis(cluster.registers(), *known, request_).value_or("");

  Json result = Json::object();
  const Result<int> code = check_basis(*known, Moment::kBeforeLock).and_then([&] {
    return runner.run(command, request_.token, *this, *cancel_, [&](const std::string& text) {
      if (command.terminal) ending.output += text;
      // Text may be a program's output, which must not pass for the command's result.
      if (command.terminal && command.terminal->output == "text") return;
      if (Json printed = parseJson(text).value_or(Json()); printed.is_object())
        result = std::move(printed);
    });
  });
  if (!code) {
    result = runner.errorJson(code.error());
    ending.unprinted = code.error().code;
    if (code.error().code == Code::kRefused && !command.dry_run && request_.on_refusal)
      request_.on_refusal(code.error().message);
  }
  ending.exit = code ? *code : result.at("exit").get<int>();
  if (const Json error = result.value("error", Json()); error.is_string())
    ending.error = error.get<std::string>();
  ending.result = {dumpJson(result)};
  if (!command.terminal) {
    ending.verdict = runner.verdictOf(ending.exit, code ? result : Json());
    if (command.words.back() == "unsilence" && ending.unprinted == Code::kNotFound)
      ending.verdict.summary = "Already ended";
    if (ending.verdict.met_lock)
      ending.waivers = {"lock_wait"};
    else if (command.dry_run && !ending.verdict.went_through)
      ending.waivers = findWaivers(command, !request_.host.empty(), [&](const CommandCall& other) {
        return wouldGoAhead(runner, other);
      });
  }
  ending.at = SystemClock().wall();
  return ending;
}

void ApiOperation::run(ClusterAccess& cluster, CommandRunner& runner) {
  const bool changes = !request_.command.dry_run;
  if (changes)
    cluster.log(fmt::format("api: operation {} by token {}: {}", id_, request_.token,
                            ops::withoutTypedArguments(request_.command.text())));
  feed_.publish("operation", fullJson());
  const auto try_to_record = [&](const std::optional<Ending>& ending) {
    if (const auto recorded = catchingDefects([&] { record(cluster, ending); }); !recorded)
      cluster.log(fmt::format("api: operation {}: {}", id_, recorded.error().message));
  };
  Ending ending;
  const Result<void> ran = catchingDefects([&] {
    const Repeater renewal(OperationRecord::kRenewEvery, [&] { try_to_record(std::nullopt); });
    ending = runCommand(cluster, runner);
  });
  if (!ran) {
    const Json result = runner.errorJson(ran.error());
    ending.at = SystemClock().wall();
    ending.exit = result.at("exit").get<int>();
    ending.error = ran.error().message;
    ending.result = {dumpJson(result)};
    ending.unprinted = ran.error().code;
    ending.verdict = runner.verdictOf(ending.exit, Json());
  }
  try_to_record(ending);  // first, so that a client that has seen the end can ask any master
  if (changes) {
    cluster.refresh();
    cluster.log(fmt::format("api: operation {} ended with exit code {}", id_, ending.exit));
  }
  const std::lock_guard lock(mutex_);
  ending_ = ending;
  Json json = describe(ending_);
  json["progress"] = Json::array();
  json["result"] = Json::parse(ending.result.text);
  feed_.publish("operation", json);
  cancel_.reset();
  changed_.notify();
}

Operations::~Operations() {
  for (const auto& operation : all_) operation->cancel();
}

Result<std::optional<std::string>> Operations::start(ActionRequest request) {
  const std::lock_guard one_start(starting_);
  std::string id = idOfRequest(request, owner_);
  const auto has_ended = [](const auto& operation) { return operation->hasEnded(); };
  const auto ended = static_cast<size_t>(std::ranges::count_if(all_, has_ended));
  std::optional<std::string> earlier;
  if (const auto own = findOwn(id)) {
    earlier = own->request().command.text();
  } else if (all_.size() - ended >= kMostRunning) {
    return std::nullopt;
  } else if (const std::string team = teamOfRequest(request);
             !team.empty() && std::ranges::count_if(all_, [&](const auto& one) {
                                return !one->hasEnded() && teamOfRequest(one->request()) == team;
                              }) >= kMostRunningOfTeam) {
    return fail(Code::kRefused,
                "nothing was changed: the team {} is running {} commands already; wait for one",
                team, kMostRunningOfTeam);
  } else if (request.is_exclusive) {
    CCTL_TRY(earlier, claimOperation(cluster_.registers(), id, owner_, request));
  }
  // Another master's record lacks the arguments of a job.
  const std::string text = request.command.text();
  if (earlier == text || earlier == ops::withoutTypedArguments(text)) return id;
  if (earlier)
    return fail(Code::kConflict, "this idempotency key was used for another request: {}", *earlier);
  const std::lock_guard lock(mutex_);
  if (ended >= kKept) all_.erase(std::ranges::find_if(all_, has_ended));
  all_.push_back(
      std::make_shared<ApiOperation>(id, owner_, std::move(request), cluster_, runner_, feed_));
  return id;
}

std::shared_ptr<ApiOperation> Operations::findOwn(const std::string& id) const {
  const std::lock_guard lock(mutex_);
  const auto found = std::ranges::find(all_, id, &ApiOperation::id);
  return found == all_.end() ? nullptr : *found;
}

Result<OperationReach> Operations::reachOf(const std::string& id) const {
  if (const auto own = findOwn(id))
    return OperationReach{own->request().services, own->request().token};
  CCTL_TRY(OperationRecord record, readOperationRecord(cluster_.registers(), id));
  return OperationReach{std::move(record.services),
                        Json::parse(record.operation.text).value("by", "")};
}

Result<void> Operations::cancel(const std::string& id, const std::string& token) {
  const auto own = findOwn(id);
  if (own && own->hasEnded()) return {};
  if (!own) CCTL_CHECK(cancelRecordedOperation(cluster_.registers(), id, token));
  cluster_.log(fmt::format("api: operation {} was interrupted by token {}", id, token));
  if (own) own->cancel(token);
  return {};
}

Result<Json> Operations::await(const std::string& id, std::optional<uint64_t> after,
                               Deadline deadline, const CancelToken& gone) const {
  const auto own = findOwn(id);
  for (;;) {
    const auto changed = own ? own->next() : nullptr;
    if (changed && !after && awaitToken(*changed, deadline, gone)) continue;
    CCTL_TRY(Json json, own ? Result<Json>(own->fullJson(after.value_or(0)))
                            : recordedJson(cluster_.registers(), id, after.value_or(0)));
    const bool has_news = json.at("state") != "running" || (after && !json.at("progress").empty());
    if (has_news || deadline.passed() || gone.cancelled()) return json;
    if (changed)
      awaitToken(*changed, deadline, gone);
    else
      pauseFor(kRecordPollInterval, gone);
  }
}

std::vector<std::shared_ptr<ApiOperation>> Operations::newestFirst() const {
  const std::lock_guard lock(mutex_);
  return {all_.rbegin(), all_.rend()};
}

}  // namespace cctl::serve
