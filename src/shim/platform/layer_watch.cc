#include "shim/platform/layer_watch.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/define.h"
#include "protocol/disk_fields.h"
#include "shim/container/layer_copies.h"
#include "shim/container/layer_scan.h"
#include "shim/container/layout.h"
#include "shim/data/entries.h"

namespace cctl::shim {

CCTL_DESCRIBE(LayerReport) { v("databases", m.databases); }

namespace {

std::string layerKeyOf(const LayerNote& note) { return note.owner + " " + note.spec; }

// Looks for databases in the containers' layers. For a job or a crashed program without a
// container, it uses the last copy that was set aside.
LayerReport scanLayers(const std::string& root) {
  LayerReport report;
  for (const std::string& dir : containerDirs(root)) {
    const std::optional<LayerNote> note = readLayerNote(dir);
    if (!note || note->isOfCommand()) continue;
    const FoundDatabases found = databasesOfContainer(dir);
    if (found.empty()) continue;
    report.databases[layerKeyOf(*note)] =
        describeDatabases(found, paths::join(dir, layout::kImageLink));
    if (const auto file = openFile(paths::join(dir, layout::kLayerNote), O_RDONLY))
      ::fsync(file->get());
  }
  for (const std::string& service : entriesAt(paths::setAsideLayersDir(root)))
    for (const std::string& index : entriesAt(paths::setAsideLayersDir(root, service))) {
      const std::string owner = paths::join(service, index);
      const std::string copy = newestLayerCopy(root, owner);
      report.databases.try_emplace(layerKeyOf({.owner = owner, .spec = specOfLayerCopy(copy)}),
                                   describeDatabases(findDatabases(copy), ""));
    }
  return report;
}

}  // namespace

LayerWatch::LayerWatch(Host& host) : host_(host) {
  host.layer_databases = [this](const protocol::GenerationSpec& spec) {
    const auto found = report_.databases.find(layerKeyOf(layerNoteOf(spec)));
    return found != report_.databases.end() ? found->second : protocol::LayerDatabases();
  };
}

LayerWatch::~LayerWatch() { host_.layer_databases = {}; }

void LayerWatch::poll() {
  const SteadyTime began = host_.loop.now();
  if (worker_ || began < due_) return;
  const auto work = [this]() -> Result<std::string> {
    return protocol::encodeFields(scanLayers(host_.root));
  };
  const auto done = [this, began](const Result<std::string>& text) {
    const Millis took = std::chrono::ceil<Millis>(host_.loop.now() - began);
    due_ = began + std::clamp(100 * took, Millis(5'000), Millis(600'000));
    if (auto report = text.and_then(parseJson).and_then(protocol::decodeFields<LayerReport>))
      adopt(std::move(*report));
    worker_.reset();
  };
  worker_.emplace(host_.loop, work, done, Worker::Options{});
}

void LayerWatch::adopt(LayerReport report) {
  if (report.databases == report_.databases) return;
  report_ = std::move(report);
  if (host_.on_state_change)
    for (const InstanceRecord& instance : host_.state.data().instances)
      host_.on_state_change(instance.ref);
}

}  // namespace cctl::shim
