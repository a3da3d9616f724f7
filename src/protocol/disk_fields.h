// The encoding of DiskUse and LayerDatabase. Included by .cc files only.
#pragma once

#include "protocol/define.h"
#include "protocol/disks.h"

namespace cctl::protocol {

CCTL_DESCRIBE(DiskUse) {
  v.maybe("path", m.path), v("total", m.total), v("free", m.free);
  v.maybe("inodes_total", m.inodes_total), v.maybe("inodes_free", m.inodes_free);
  v.maybe("unwritable", m.unwritable);
}

CCTL_DESCRIBE(LayerDatabase) { v("path", m.path), v.maybe("fits_volume", m.fits_volume); }

}  // namespace cctl::protocol
