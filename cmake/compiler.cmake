# Checks the compiler's version, and gives clang the C++ library of GCC.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(OLDEST_COMPILER 22)
elseif(CMAKE_CROSSCOMPILING)
  set(OLDEST_COMPILER 15)  # packaged cross compilers lag behind
else()
  set(OLDEST_COMPILER 16)
endif()
if(CMAKE_CXX_COMPILER_VERSION VERSION_LESS OLDEST_COMPILER)
  message(FATAL_ERROR "The build needs ${CMAKE_CXX_COMPILER_ID} ${OLDEST_COMPILER} or newer, and ${CMAKE_CXX_COMPILER} is "
                      "${CMAKE_CXX_COMPILER_VERSION}. See docs/install.md, and then delete ${PROJECT_BINARY_DIR}.")
endif()

# By itself, clang looks only below /usr, where an older GCC may be.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE LIBGCC OUTPUT_STRIP_TRAILING_WHITESPACE
                  COMMAND_ERROR_IS_FATAL ANY)
  file(REAL_PATH ${LIBGCC} LIBGCC)
  cmake_path(GET LIBGCC PARENT_PATH GCC_DIRECTORY)
  add_compile_options(--gcc-install-dir=${GCC_DIRECTORY})
  add_link_options(--gcc-install-dir=${GCC_DIRECTORY})
  # The loader may not know that GCC's libstdc++ either. Programs that have it built in set SKIP_BUILD_RPATH.
  execute_process(COMMAND g++ -print-file-name=libstdc++.so OUTPUT_VARIABLE LIBSTDCXX OUTPUT_STRIP_TRAILING_WHITESPACE
                  COMMAND_ERROR_IS_FATAL ANY)
  file(REAL_PATH ${LIBSTDCXX} LIBSTDCXX)
  cmake_path(GET LIBSTDCXX PARENT_PATH CMAKE_BUILD_RPATH)
endif()
