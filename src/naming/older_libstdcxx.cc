// Lets users link the library with a libstdc++ as old as GCC 11's. Code from a newer GCC calls
// these two functions, and expects libstdc++ to have them.
#include <cxxabi.h>

#include <exception>
#include <string>

template void std::basic_string<char>::_M_replace_cold(char*, size_t, const char*, size_t, size_t);

// Is called when an exception leaves a noexcept function.
extern "C" [[gnu::weak, noreturn]] void __cxa_call_terminate(void* exception) noexcept {
  if (exception != nullptr) abi::__cxa_begin_catch(exception);
  std::terminate();
}
