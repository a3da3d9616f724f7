#include "shim/discovery/views.h"

#include <fcntl.h>
#include <sys/un.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <nlohmann/json.hpp>
#include <optional>

#include "base/digest.h"
#include "base/file.h"
#include "base/text.h"
#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "shim/launch/command.h"
#include "shim/discovery/haproxy.h"
#include "shim/os/sealed_file.h"

namespace cctl::shim {
namespace {

using protocol::View;
using protocol::ViewKind;

constexpr char kKind[] = "views";
constexpr size_t kMaxViews = 64;
constexpr size_t kMaxBatch = 8u << 10;  // bytes of commands in a line; HAProxy takes 16 KiB
constexpr int kViewShareOfTime = 10;    // writing a file takes at most a tenth
constexpr size_t kMaxFile = 64u << 20;
constexpr char kReaders[] = "view readers";
constexpr char kFormerPorts[] = "former_ports";  // beside the request, as it is stored
constexpr size_t kMostFormerPorts = 4;

bool hasControl(const std::string& text) {
  return std::any_of(text.begin(), text.end(),
                     [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; });
}

// Names that stand in commands and files without quotes.
bool isPlain(const std::string& text) {
  return !text.empty() && text.size() <= 200 && std::all_of(text.begin(), text.end(), [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
  });
}

bool isFile(const View& view) { return view.kind != ViewKind::kHaproxy; }

bool isOfOneService(const View& view) {
  return view.kind == ViewKind::kNginx || view.kind == ViewKind::kHaproxy;
}

// The inventory was checked already; this is for what speaks to the socket by itself.
std::string mistakeIn(const View& view) {
  const std::string path = "/" + view.path + "/";
  if (view.path.empty() || view.path.size() > 1000 || hasControl(view.path) ||
      path.find("/../") != std::string::npos || view.path.ends_with('/'))
    return "its path";
  if (isOfOneService(view) && (view.services.size() != 1 || !isPlain(view.name)))
    return "it wants one service and a name";
  for (const std::string& service : view.services)
    if (!parseServiceName(service)) return "a service's name";
  if (view.kind == ViewKind::kHaproxy &&
      (view.path[0] != '/' || view.path.size() >= sizeof(sockaddr_un::sun_path) ||
       view.servers.empty() || !std::all_of(view.servers.begin(), view.servers.end(), isPlain)))
    return "its socket or its servers";
  if (!view.reload.empty() && !view.reload.front().starts_with('/'))
    return "the program for its reload is not an absolute path";
  for (const std::string& word : view.reload)
    if (word.find('\0') != std::string::npos) return "a word of its reload";
  return {};
}

// What tells one from another on a host.
std::string placeOf(const View& view) {
  return fmt::format("{} {} {}", static_cast<int>(view.kind), view.path, view.name);
}

// Of views as they were stored. What makes no sense is left out: views work without.
std::vector<ViewPast> pastsOf(const std::vector<View>& views, const Json& stored,
                              const Result<Json>& readers) {
  std::vector<ViewPast> pasts(views.size());
  const auto ports = stored.find(kFormerPorts);
  for (size_t i = 0; i < views.size(); ++i) {
    if (ports != stored.end() && ports->is_array() && i < ports->size())
      for (const Json& name : (*ports)[i])
        if (name.is_string()) pasts[i].ports.push_back(name.get<std::string>());
    if (!readers || !readers->is_object()) continue;
    const auto known = readers->find(placeOf(views[i]));
    if (known == readers->end() || !known->is_object()) continue;
    if (const auto read = known->find("read"); read != known->end() && read->is_string())
      pasts[i].read = read->get<std::string>();
    if (const auto servers = known->find("servers"); servers != known->end())
      for (const Json& name : *servers)
        if (name.is_string()) pasts[i].servers.push_back(name.get<std::string>());
  }
  return pasts;
}

}  // namespace

Result<void> checkViews(const std::vector<View>& views) {
  if (views.size() > kMaxViews) return fail(Code::kBadInput, "more than {} views", kMaxViews);
  for (const View& view : views)
    if (const std::string mistake = mistakeIn(view); !mistake.empty())
      return fail(Code::kBadInput, "a view that makes no sense: {}", mistake);
  return {};
}

// ---- one of them -------------------------------------------------------------------------------

class OneView {
 public:
  OneView(Views& views, View view, ViewPast past)
      : views_(views), view_(std::move(view)), past_(std::move(past)) {}
  virtual ~OneView() = default;

  const View& view() const { return view_; }
  const ViewPast& past() const { return past_; }
  bool shows(const std::string& service) const {
    return view_.services.empty() ||
           std::find(view_.services.begin(), view_.services.end(), service) != view_.services.end();
  }
  // Something that it shows has changed.
  virtual void update() = 0;
  virtual bool isBusy() const = 0;
  // Empty: it is as it should be, as far as it was tried.
  std::string problem() const {
    if (!told_.empty()) return fmt::format("view {}: {}{}", view_.path, told_, last_words_);
    return isTouched()
               ? fmt::format(
                     "view {}: changed or removed externally; 'clusterctl sync' rewrites it",
                     view_.path)
               : "";
  }
  // Whether its readers may still be sent to what was before a change. One that was never told of
  // anything may not run at all: then it sends nobody anywhere.
  bool isStale() const { return !told_.empty() && !past_.read.empty() && past_.read != list(); }
  // Whether they would be after the next change.
  bool isBroken() const { return is_broken_ && !past_.read.empty(); }
  // Its file is not as it was written.
  virtual bool isTouched() const { return false; }

 protected:
  EventLoop& loop() const { return views_.loop_; }
  const ViewLimits& limits() const { return views_.limits_; }
  const std::string& cluster() const { return views_.identity_.cluster; }
  DiskSync& disk() const { return views_.disk_; }

  // Digest of who is shown now; as its readers know it, where nothing is known.
  std::string list() const {
    const auto services = shown();
    if (!services) return past_.read;
    View plain = view_;
    plain.kind = ViewKind::kPlain;
    return sha256Hex(viewText(plain, cluster(), *services));
  }
  void noteRead(const std::string& list) {
    const bool is_new = list != std::exchange(past_.read, list);
    if (!std::exchange(past_.servers, {}).empty() || is_new) views_.saveReaders();
  }
  // Once what is at its place now was written.
  void takeAwayFormerFiles() {
    for (const std::string& file : std::exchange(past_.files, {}))
      if (const auto text = readFile(file, kMaxFile); text && isViewText(*text))
        ::unlink(file.c_str());  // what stays is named by nobody
  }

  // nullopt: this host has heard of none of them, and knows nothing to write.
  std::optional<std::vector<ShownService>> shown() const {
    std::vector<ShownService> services;
    bool any = view_.services.empty();
    for (const std::string& name : any ? views_.names_.services() : view_.services) {
      const std::string* endpoints = views_.names_.shown(name);
      if (endpoints == nullptr) continue;
      any = true;
      services.push_back({name, parseShownEndpoints(*endpoints)});
      for (Endpoint& endpoint : services.back().endpoints) useFormerPort(endpoint);
    }
    if (!any) return std::nullopt;
    return services;
  }

  std::string path() const { return paths::viewFile(views_.root_, view_.path); }

  // Its readers cannot be told.
  void failed(const std::string& why, const std::string& last_words = {}) {
    is_broken_ = true;
    tell(why, last_words);
  }
  // They were told, though not of all.
  void toldInPart(const std::string& why) {
    is_broken_ = false;
    tell(why);
  }
  void succeeded() {
    is_broken_ = false;
    last_words_.clear();
    if (std::exchange(told_, {}).empty()) return;
    views_.record(fmt::format("view {}: written again", view_.path));
  }

 private:
  // Once for each reason in a row: the last words of a program may have times in them.
  void tell(const std::string& why, const std::string& last_words = {}) {
    last_words_ = last_words.empty() ? "" : ": " + last_words;
    if (why != std::exchange(told_, why)) views_.record(problem());
  }

  // A view and the ports of its service are renamed at once, and the instances follow one by one:
  // those of before are shown as before.
  void useFormerPort(Endpoint& endpoint) const {
    if (portFor(view_, endpoint) != 0) return;
    for (const std::string& name : past_.ports)
      if (const auto found = endpoint.ports.find(name); found != endpoint.ports.end()) {
        endpoint.ports = {*found};
        return;
      }
  }

  Views& views_;
  const View view_;
  ViewPast past_;
  bool is_broken_ = false;
  std::string told_;
  std::string last_words_;
};

namespace {

// Rendered, written where it differs, then told of by the reload: one step after the other, and
// what changes meanwhile comes in the next round.
class FileView : public OneView {
 public:
  FileView(Views& views, View view, ViewPast past)
      : OneView(views, std::move(view), std::move(past)) {
    // What happened between the last write and the last reload is not known.
    reload_due_ = !this->view().reload.empty();
    update();
  }

  void update() override {
    retries_ = 0;
    dirty_ = true;
    if (!busy_) schedule();
  }
  bool isBusy() const override { return busy_ || dirty_; }
  bool isTouched() const override { return written_ && stampOf(path()) != stamp_; }

 private:
  void schedule() {
    const SteadyTime now = loop().now();
    const Millis wait = next_ > now ? std::chrono::ceil<Millis>(next_ - now) : Millis(0);
    timer_ = loop().after(wait, [this] { begin(); });
  }

  void begin() {
    dirty_ = false;
    busy_ = true;
    begun_ = loop().now();
    if (const bool is_first = !written_; is_first || isTouched())
      if (!readWritten() && is_first) {
        written_.reset();
        return retry(path() +
                     " is there, and clusterctl did not write it: move it away, or give the view "
                     "another name");
      }
    list_ = list();
    const auto services = shown();
    // Where nothing is known, what is there stays; but others want a file to include.
    if (!services && !written_->empty()) return reloadIfDue();
    without_port_ = services ? missingPort(view(), *services) : "";
    const std::string text =
        viewText(view(), cluster(), services.value_or(std::vector<ShownService>()));
    const std::string digest = sha256Hex(text);
    if (digest == *written_) return reloadIfDue();
    write(text, digest);
  }

  // False: what is there is nobody's view.
  bool readWritten() {
    stamp_ = stampOf(path());
    const auto text = readFile(path(), kMaxFile);
    written_ = text ? sha256Hex(*text) : std::string();
    return !text || isViewText(*text);
  }

  // A name that no `*.conf` or `*.json` of others takes for one of theirs. The disk is waited for
  // beside the loop.
  void write(const std::string& text, const std::string& digest) {
    if (view().path[0] != '/')  // below our own directory: it may name others in it
      (void)makeDirs(path().substr(0, path().rfind('/')));
    auto file = openFile(newPath(), O_WRONLY | O_CREAT | O_TRUNC, 0644);
    auto put = file ? writeAll(file->get(), text) : Result<void>(fail(file.error()));
    if (!put) return retry(put.error().message);
    disk().begin(std::move(*file), [this, digest, alive = std::weak_ptr<bool>(alive_)](bool well) {
      if (!alive.expired()) putInPlace(well, digest);
    });
  }

  std::string newPath() const { return path() + ".new"; }

  void putInPlace(bool well, const std::string& digest) {
    next_ = loop().now() + (loop().now() - begun_) * (kViewShareOfTime - 1);
    if (!well) return retry("it could not be written to the disk");
    if (::rename(newPath().c_str(), path().c_str()) != 0)
      return retry(fmt::format("{}: {}", path(), std::strerror(errno)));
    stamp_ = stampOf(path());
    written_ = digest;
    reload_due_ = !view().reload.empty();
    reloadIfDue();
  }

  void reloadIfDue() {
    takeAwayFormerFiles();
    if (!reload_due_) return finish();
    program_ = startTool(loop(), view().reload, "", limits().reload_time,
                         [this](const CommandResult& ended) { onReloaded(ended); });
  }

  void onReloaded(const CommandResult& ended) {
    if (!ended.succeeded()) {
      return retry(fmt::format("reload {}: {}", view().reload.front(), ended.describe()),
                   fmt::format("{}", fmt::join(ended.exit.last_lines, "\n")));
    }
    reload_due_ = false;
    finish();
  }

  void finish() {
    noteRead(list_);
    without_port_.empty() ? succeeded() : toldInPart(without_port_);
    busy_ = false;
    if (dirty_) schedule();
  }

  void retry(const std::string& why, const std::string& last_words = {}) {
    failed(why, last_words);
    busy_ = false;
    if (dirty_) return schedule();
    const Millis wait = limits().first_retry * (1 << retries_);
    retries_ = std::min(retries_ + 1, limits().doublings);
    timer_ = loop().after(wait, [this] { begin(); });
  }

  bool busy_ = false;
  bool dirty_ = false;
  bool reload_due_ = false;
  int retries_ = 0;
  std::optional<std::string> written_;  // its digest; empty: there is no file
  std::string stamp_;                   // of that file
  std::string list_;                    // digest of who is shown in it
  std::string without_port_;            // who is not shown for want of it
  SteadyTime begun_{};
  SteadyTime next_{};
  Timer timer_;
  std::unique_ptr<Command> program_;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

// Asks which servers there are, sets those that should be others, and asks again.
class HaproxyView : public OneView {
 public:
  HaproxyView(Views& views, View view, ViewPast past)
      : OneView(views, std::move(view), std::move(past)) {
    update();
  }

  void update() override {
    again_ = true;
    if (!exchange_) schedule(Millis(0));
  }
  bool isBusy() const override { return again_ || exchange_; }

 private:
  void schedule(Millis wait) {
    timer_ = loop().after(wait, [this] {
      again_ = false;
      set_ = false;
      ask();
    });
  }

  template <typename OnAnswer>
  void exchange(std::string line, OnAnswer on_answer) {
    const auto on_end = [this, on_answer](Result<std::string> answer) {
      if (answer) return on_answer(*answer);
      failed(answer.error().message);
      rest();
    };
    exchange_ = std::make_unique<HaproxyExchange>(loop(), view().path, std::move(line),
                                                  limits().haproxy_time, on_end);
  }

  void ask() {
    exchange("show servers state " + view().name, [this](const std::string& answer) {
      const auto servers = parseServers(answer, view().name);
      if (servers) return compare(*servers);
      failed(servers.error().message);
      rest();
    });
  }

  void compare(const std::vector<HaproxyServer>& servers) {
    const auto services = shown();
    if (!services) return rest();
    const std::vector<std::string>& ours = view().servers;
    const bool has_ours = std::any_of(servers.begin(), servers.end(), [&](const auto& server) {
      return std::find(ours.begin(), ours.end(), server.name) != ours.end();
    });
    HaproxyPlan plan = planServers(view(), servers, services->front(), past().servers);
    if (plan.commands.empty() || set_) {
      // After it was set, nothing may be left to do.
      if (plan.commands.empty() && has_ours) noteRead(list());
      if (!plan.commands.empty() && !again_)
        failed(fmt::format("HAProxy did not take `{}`: {}", plan.commands.front(), said_));
      else if (!plan.problem.empty())
        has_ours ? toldInPart(plan.problem) : failed(plan.problem);
      else
        succeeded();
      return rest();
    }
    commands_ = std::move(plan.commands);
    said_.clear();
    set();
  }

  void set() {
    if (commands_.empty()) {
      set_ = true;
      return ask();
    }
    std::string line;
    size_t taken = 0;
    while (taken < commands_.size() && line.size() + commands_[taken].size() < kMaxBatch)
      line += (taken == 0 ? "" : "; ") + commands_[taken], ++taken;
    commands_.erase(commands_.begin(), commands_.begin() + static_cast<std::ptrdiff_t>(taken));
    exchange(line, [this](const std::string& answer) {
      for (const char c : answer)
        if (said_.size() < 300) said_ += c == '\n' ? ' ' : c;
      set();
    });
  }

  void rest() {
    exchange_.reset();
    schedule(again_ ? Millis(0) : limits().haproxy_check);
  }

  bool again_ = false;  // something changed meanwhile
  bool set_ = false;    // the commands of this round were sent
  std::vector<std::string> commands_;
  std::string said_;
  std::unique_ptr<HaproxyExchange> exchange_;
  Timer timer_;
};

}  // namespace

// ---- all of them -------------------------------------------------------------------------------

Views::Views(std::string root, Identity identity, EventLoop& loop, Journal& journal, Names& names,
             ViewLimits limits)
    : root_(std::move(root)),
      identity_(std::move(identity)),
      loop_(loop),
      journal_(journal),
      names_(names),
      limits_(limits),
      disk_(loop) {
  names_.onChange([this](const std::string& service) { onChange(service); });
  load();
}

Views::~Views() = default;

void Views::load() {
  const auto json = readSealed(paths::viewsFile(root_), kKind);
  if (!json && json.error().code == Code::kNotFound) return;
  auto stored = json ? protocol::decode<protocol::ViewsRequest>(*json)
                     : Result<protocol::ViewsRequest>(fail(json.error()));
  if (stored)
    if (auto checked = checkViews(stored->views); !checked) stored = fail(checked.error());
  if (stored) {
    std::vector<ViewPast> pasts =
        pastsOf(stored->views, *json, readSealed(paths::viewReadersFile(root_), kReaders));
    return open(std::move(stored->views), std::move(pasts));
  }
  problem_ = stored.error().message +
             "; no views are written until the next command that changes "
             "something";
  tell_ = loop_.after(Millis(0), [this] { record(problem_); });  // the journal is opened after this
}

// Those that were there already go on as they are.
void Views::open(std::vector<View> views, std::vector<ViewPast> pasts) {
  std::vector<std::unique_ptr<OneView>> before = std::exchange(all_, {});
  for (size_t i = 0; i < views.size(); ++i) {
    View& view = views[i];
    const auto same = std::find_if(before.begin(), before.end(), [&](const auto& one) {
      return one != nullptr && one->view() == view;
    });
    if (same != before.end())
      all_.push_back(std::move(*same));
    else if (view.kind == ViewKind::kHaproxy)
      all_.push_back(std::make_unique<HaproxyView>(*this, std::move(view), std::move(pasts[i])));
    else
      all_.push_back(std::make_unique<FileView>(*this, std::move(view), std::move(pasts[i])));
  }
}

// Of one that was edited: at the same place, or at one that is left.
ViewPast Views::pastOf(const View& view, const std::vector<View>& wanted) const {
  const OneView* before = nullptr;
  for (const auto& one : all_) {
    const View& old = one->view();
    const auto isThere = [&](const View& other) { return placeOf(other) == placeOf(old); };
    const bool is_near =
        isFile(old) == isFile(view) &&
        (old.path == view.path || (old.kind == view.kind && old.services == view.services));
    if (isThere(view) || (is_near && std::none_of(wanted.begin(), wanted.end(), isThere)))
      before = one.get();
    if (isThere(view)) break;
  }
  if (before == nullptr) return {};
  ViewPast past = before->past();
  std::vector<std::string>& ports = past.ports;
  ports.insert(ports.begin(), before->view().port);
  std::erase_if(ports, [&](const std::string& name) { return name.empty() || name == view.port; });
  if (ports.size() > kMostFormerPorts) ports.resize(kMostFormerPorts);
  const View& old = before->view();
  if (view.kind == ViewKind::kHaproxy) {
    past.servers.insert(past.servers.end(), old.servers.begin(), old.servers.end());
    std::erase_if(past.servers, [&](const std::string& name) {
      return placeOf(view) != placeOf(old) ||
             std::find(view.servers.begin(), view.servers.end(), name) != view.servers.end();
    });
  } else {
    past.files.push_back(paths::viewFile(root_, old.path));
    std::erase_if(past.files, [&](const std::string& file) {
      return std::any_of(wanted.begin(), wanted.end(),
                         [&](const View& one) { return paths::viewFile(root_, one.path) == file; });
    });
  }
  return past;
}

// With each change of a list, so not synced. Should it fail, the next shim takes readers for such
// as were never told.
void Views::saveReaders() {
  Json readers = Json::object();
  for (const auto& one : all_)
    readers[placeOf(one->view())] =
        Json{{"read", one->past().read}, {"servers", one->past().servers}};
  (void)writeSealed(paths::viewReadersFile(root_), kReaders, readers, Sync::kNo);
}

Result<void> Views::replace(std::vector<View> wanted, const std::string& by) {
  if (wanted == views() && problem_.empty()) {
    // Whoever says so again may have mended what was in the way.
    for (const auto& one : all_)
      if (!one->problem().empty() || one->isTouched()) one->update();
    return {};
  }
  CCTL_CHECK(checkViews(wanted));
  std::vector<ViewPast> pasts;
  for (const View& view : wanted) pasts.push_back(pastOf(view, wanted));
  Json stored = protocol::encode(protocol::ViewsRequest{wanted});
  for (const ViewPast& past : pasts) stored[kFormerPorts].push_back(past.ports);
  CCTL_CHECK(writeSealed(paths::viewsFile(root_), kKind, stored, Sync::kYes));
  problem_.clear();
  open(std::move(wanted), std::move(pasts));
  saveReaders();
  protocol::Event event;
  event.kind = protocol::EventKind::kOrder;
  event.by = by;
  event.text = "views changed: " + counted(all_.size(), "view");
  journal_.append(std::move(event));
  return {};
}

std::vector<View> Views::views() const {
  std::vector<View> views;
  for (const auto& one : all_) views.push_back(one->view());
  return views;
}

std::vector<std::string> Views::problems() const {
  std::vector<std::string> problems;
  if (!problem_.empty()) problems.push_back(problem_);
  for (const auto& one : all_)
    if (std::string problem = one->problem(); !problem.empty())
      problems.push_back(std::move(problem));
  return problems;
}

bool Views::isBusy() const {
  return std::any_of(all_.begin(), all_.end(), [](const auto& one) { return one->isBusy(); });
}

protocol::StaleViewsReply Views::staleOf(const std::string& service) const {
  protocol::StaleViewsReply reply;
  for (const auto& one : all_) {
    if (!service.empty() && !one->shows(service)) continue;
    reply.busy = reply.busy || one->isBusy();
    if (one->isStale()) reply.stale.push_back(one->problem());
    if (one->isBroken()) reply.broken.push_back(one->problem());
  }
  return reply;
}

void Views::onChange(const std::string& service) {
  for (const auto& one : all_)
    if (one->shows(service)) one->update();
}

void Views::record(std::string text) {
  protocol::Event event;
  event.kind = protocol::EventKind::kView;
  event.text = std::move(text);
  journal_.append(std::move(event));
}

}  // namespace cctl::shim
