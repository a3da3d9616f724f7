#include "shim/persist/state.h"

#include <fcntl.h>
#include <malloc.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "base/stored_format.h"
#include "protocol/define.h"
#include "shim/os/sealed_file.h"

namespace cctl::shim {

static constexpr char kKind[] = "state";
static constexpr int kStateFormat = 1;
static constexpr char kBeside[] = ".new";
static constexpr Millis kWriteDelay{200};
static constexpr Millis kRetryDelay{5000};
static constexpr Millis kTrimDelay{500};
static constexpr Millis kGivenUp{60'000};  // longer than clusterctl waits for any one answer

CCTL_DESCRIBE(ProcessRecord) {
  v("pid", m.pid), v("start_ticks", m.start_ticks), v("started", m.started), v("ready", m.ready);
  v("out_pipe", m.out_pipe), v("err_pipe", m.err_pipe);
  v.maybe("not_limited", m.not_limited), v.maybe("status_text", m.status_text);
  v.maybe("given_up", m.given_up), v.maybe("restarting", m.restarting);
  v.maybe("pre_start", m.pre_start), v.maybe("postponed", m.postponed), v.maybe("needs", m.needs);
  v.maybe("start_took", m.start_took);
}
CCTL_DESCRIBE(BackoffMemory) {
  v("restarts", m.restarts), v("waited", m.waited), v("consecutive", m.consecutive);
}
CCTL_DESCRIBE(GenerationRecord) {
  v("generation", m.generation), v("ports", m.ports);
  v.maybe("sockets", m.sockets), v("prepared", m.prepared), v("up", m.up);
  v("was_ready", m.was_ready), v("restarts", m.restarts), v.maybe("backoff", m.backoff);
  v.maybe("failure", m.failure), v.maybe("waits", m.waits), v.maybe("links", m.links);
  v.maybe("crashes", m.crashes), v.maybe("crashing_since", m.crashing_since);
  v.maybe("booting", m.booting), v.maybe("booted_at", m.booted_at);
  v("since", m.since), v.maybe("process", m.process), v("last_exit", m.last_exit);
  v.maybe("finishes_run", m.finishes_run);
}
CCTL_DESCRIBE(JobRecord) {
  v("handled_until", m.handled_until), v.maybe("running_since", m.running_since);
  v("last_run", m.last_run), v.maybe("missed_run", m.missed_run);
  v.maybe("arguments", m.arguments), v.maybe("failed_attempts", m.failed_attempts);
  v.maybe("last_failure", m.last_failure), v.maybe("retry_at", m.retry_at);
  v.maybe("retrying_generation", m.retrying_generation);
}
CCTL_DESCRIBE(InstanceRecord) {
  v("service", m.ref.service), v("index", m.ref.index), v("current", m.current);
  v("next_generation", m.next_generation), v("held", m.held), v.maybe("held_by", m.held_by);
  v.maybe("remade", m.remade), v.maybe("job", m.job);
  v("generations", m.generations);
}
CCTL_DESCRIBE(StateData) {
  v("boot_id", m.boot_id), v("tokens", m.tokens), v.maybe("alerts_settled", m.alerts_settled);
  v("instances", m.instances), v.maybe("watched", m.watched);
}

std::string encodeState(const StateData& state) { return protocol::encodeFields(state); }
Result<StateData> decodeState(const Json& json) { return protocol::decodeFields<StateData>(json); }

GenerationRecord* InstanceRecord::find(int generation) {
  for (GenerationRecord& record : generations)
    if (record.generation == generation) return &record;
  return nullptr;
}

bool isAboutToStart(const InstanceRecord& record, const GenerationRecord& generation,
                    WallTime now) {
  return generation.generation == record.generations.back().generation &&
         generation.last_exit.isNull() && now - generation.since < kGivenUp;
}

Result<void> checkStateFormat(const std::string& path) {
  const auto json = readFile(path).and_then(parseJson);
  if (!json) return {};
  auto checked = refuseNewerFormat(*json, kStateFormat, path);
  return !checked && checked.error().code == Code::kRefused ? checked : Result<void>();
}

Result<void> State::load() {
  const auto left = memory_.read();
  auto json = left ? unsealText(*left, kKind, "memory of the state") : readSealed(path_, kKind);
  if (!json && left) json = readSealed(path_, kKind);
  if (!json && json.error().code == Code::kNotFound) return {};
  if (!json) return fail(json.error());
  auto data = decodeState(*json);
  if (!data) return fail(data.error().context(path_));
  data_ = std::move(*data);
  return {};
}

InstanceRecord* State::find(const protocol::InstanceRef& ref) {
  for (InstanceRecord& record : data_.instances)
    if (record.ref == ref) return &record;
  return nullptr;
}

InstanceRecord& State::findOrMake(const protocol::InstanceRef& ref) {
  if (InstanceRecord* found = find(ref)) return *found;
  auto& instances = data_.instances;
  const auto after = std::find_if(instances.begin(), instances.end(),
                                  [&](const InstanceRecord& other) { return ref < other.ref; });
  InstanceRecord record;
  record.ref = ref;
  return *instances.insert(after, std::move(record));
}

void State::erase(const protocol::InstanceRef& ref) {
  encoded_.erase(ref);
  auto& instances = data_.instances;
  instances.erase(std::remove_if(instances.begin(), instances.end(),
                                 [&](const InstanceRecord& other) { return other.ref == ref; }),
                  instances.end());
  touch();
}

// Each has its own mark: a write to the disk may begin before the end of the turn.
void State::touch() {
  dirty_ = true;
  touchMemory();
}

void State::remember() {
  // Else the end of the turn tries again.
  [[maybe_unused]] const bool kept = memory_.kept() && memory_.write(sealed());
}

void State::touchMemory() {
  memory_dirty_ = true;
  schedule();
  if (on_touch_) on_touch_();
}

// Into the memory too: it is what the next supervisor believes.
Result<void> State::writeNow() {
  ++write_number_;
  write_timer_.reset();
  const std::string text = sealed();
  [[maybe_unused]] const bool kept = memory_.kept() && memory_.write(text);
  auto written = replaceFile(path_, text, 0600);
  dirty_ = !written;  // retried with the next change
  return written;
}

Result<Fd> State::writeBeside() {
  const std::string beside = path_ + kBeside;
  CCTL_CHECK(makeDirs(directory(), 0700));  // somebody may have removed it
  CCTL_TRY(Fd file, openFile(beside, O_WRONLY | O_CREAT | O_TRUNC, 0600));
  if (auto written = writeAll(file.get(), sealed()); !written)
    return fail(written.error().context(beside));
  return file;
}

void State::beginWrite() {
  write_timer_.reset();
  if (std::exchange(writing_, true)) return;  // endWrite() begins the next
  served_ = std::exchange(waiting_, {});
  auto file = writeBeside();
  if (!file) return endWrite(fail(file.error()));
  dirty_ = false;
  disk_.begin(std::move(*file),
              [this, number = ++write_number_](bool well) { onSynced(number, well); });
}

void State::onSynced(uint64_t number, bool well) {
  if (number != write_number_) return endWrite({});  // writeNow() wrote something newer
  if (!well) return endWrite(failErrno(EIO, path_));
  if (::rename((path_ + kBeside).c_str(), path_.c_str()) != 0)
    return endWrite(failErrno(errno, path_));
  if (served_.empty()) return endWrite({});  // nobody waits for the name to be on disk too
  auto dir = openFile(directory(), O_RDONLY | O_DIRECTORY);
  if (!dir) return endWrite(fail(dir.error()));
  disk_.begin(std::move(*dir),
              [this](bool synced) { endWrite(synced ? Result<void>() : failErrno(EIO, path_)); });
}

void State::endWrite(const Result<void>& written) {
  writing_ = false;
  problem_ = written ? "" : written.error().message;
  if (!written) {
    dirty_ = true;
    write_timer_ = loop_.after(kRetryDelay, [this] { beginWrite(); });
  }
  for (const Done& done : std::exchange(served_, {})) done(written);
  if (!waiting_.empty() || (dirty_ && written)) schedule();
  // Changes come in bursts, and each makes the text of all instances: when one is over the heap has
  // room that nobody needs, which the allocator gives back only when told to.
  trim_timer_ = loop_.after(kTrimDelay, [] { ::malloc_trim(0); });
}

// Who changed something and only waits for the disk has changed the memory too.
void State::whenDurable(Done done) {
  waiting_.push_back(std::move(done));
  touch();
}

void State::schedule() {
  if (std::exchange(scheduled_, true)) return;
  // After the journal, which is written at the turn's end too: an exit that the state has forgotten
  // must not be missing there.
  loop_.atTurnEnd([this] { loop_.atTurnEnd([this] { flush(); }); });
}

// The same text as encodeState() gives, from the texts of the instances.
std::string State::sealed() {
  std::string instances;
  for (const InstanceRecord& record : data_.instances) {
    Encoded& known = encoded_[record.ref];
    if (known.text.empty() || !(known.record == record)) {
      known = {record, protocol::encodeFields(record)};
      known.text.shrink_to_fit();  // it is kept
    }
    instances += (instances.empty() ? "" : ",") + known.text;
  }
  StateData rest;
  rest.boot_id = data_.boot_id;
  rest.alerts_settled = data_.alerts_settled;
  rest.tokens = data_.tokens;
  rest.watched = data_.watched;
  std::string body = encodeState(rest);
  static constexpr std::string_view kEmpty = "\"instances\":[";
  body.insert(body.find(kEmpty) + kEmpty.size(), instances);
  return sealText(kKind, body);
}

void State::flush() {
  scheduled_ = false;
  const bool changed = std::exchange(memory_dirty_, false) || dirty_;
  const bool kept = changed && memory_.kept() && memory_.write(sealed());
  if (!waiting_.empty() || (dirty_ && !kept)) return beginWrite();
  if (!dirty_ || write_timer_.pending()) return;
  write_timer_ = loop_.after(kWriteDelay, [this] { beginWrite(); });
}

}  // namespace cctl::shim
