#include "sim/cluster/regressions.h"
namespace cctl::opsim {
int runRegressions() { return 0; }
}  // namespace cctl::opsim
