#include "protocol/log_files.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(LogFilePart) {
  v.maybe("file", m.file), v.maybe("inode", m.inode), v.maybe("offset", m.offset);
  v.maybe("problem", m.problem);
}
CCTL_DESCRIBE(LogFilesRequest) {
  v("instance", m.instance), v.maybe("pattern", m.pattern), v("lines", m.lines);
  v.maybe("follow", m.follow), v.maybe("grep", m.grep), v.maybe("context", m.context);
  v("from", m.from);
}

CCTL_DEFINE_REQUEST(LogFilesRequest, "log-files", kNone)
CCTL_DEFINE_REPLY(LogFilePart)

}  // namespace cctl::protocol
