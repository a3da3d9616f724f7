# The hardening that Debian and Fedora give their packages. tests/check_binaries.py checks the result.
# Each executable chooses between -pie and -static-pie; cmake/warnings.cmake has -fPIE.
add_link_options(LINKER:-z,relro,-z,now)

# _FORTIFY_SOURCE needs the optimizer. Some compilers define it by default.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT CLUSTERCTL_SANITIZE)
  add_compile_options(-fstack-protector-strong "SHELL:-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2")
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options(-fstack-clash-protection)
  endif()
endif()
