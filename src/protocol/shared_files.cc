#include "protocol/shared_files.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(SharedFilesRequest) { v("instance", m.instance), v.maybe("mounted", m.mounted); }
CCTL_DESCRIBE(SharedFilesReply) { v("paths", m.paths), v.maybe("missing", m.missing); }

CCTL_DEFINE_REQUEST(SharedFilesRequest, "shared-files", kNone)
CCTL_DEFINE_REPLY(SharedFilesReply)

}  // namespace cctl::protocol
