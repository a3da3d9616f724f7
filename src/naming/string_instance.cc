// Lets users link the library with a libstdc++ as old as GCC 11's. The headers of GCC 13 and later
// call this part of std::string, and expect libstdc++ to have it.
#include <string>

#if _GLIBCXX_RELEASE >= 13
template void std::basic_string<char>::_M_replace_cold(char*, size_t, const char*, size_t, size_t);
#endif
