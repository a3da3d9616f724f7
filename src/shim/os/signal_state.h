// What /proc says about a process and its signals (proc(5)).
#pragma once

namespace cctl::shim {

// Whether the kernel is writing the core of this process. SIGKILL would truncate it.
bool isDumpingCore(int pid);

// Whether the process catches, ignores, blocks or waits for the signal, so that the default action
// would not follow. True if that cannot be found out.
bool handlesSignal(int pid, int signal);
// The same, but false if it ignores the signal: the process decides itself when to end.
bool defersSignal(int pid, int signal);
// Whether it has a handler for the signal. False if that cannot be found out.
bool catchesSignal(int pid, int signal);

}  // namespace cctl::shim
