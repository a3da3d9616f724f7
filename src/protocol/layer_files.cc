#include "protocol/layer_files.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(LayerFilesRequest) {
  v("instance", m.instance), v("owner", m.owner), v("volumes", m.volumes);
  v.maybe("keeps", m.keeps), v.maybe("generation", m.generation);
}
CCTL_DESCRIBE(LayerPath) {
  v("inside", m.inside), v("files", m.files), v.maybe("obstacle", m.obstacle);
}
CCTL_DESCRIBE(LayerFilesReply) { v("paths", m.paths); }

CCTL_DEFINE_REQUEST(LayerFilesRequest, "layer-files", kNone)
CCTL_DEFINE_REPLY(LayerFilesReply)

}  // namespace cctl::protocol
