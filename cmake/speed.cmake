# Shorter builds: precompiled headers, unity builds, and less optimization where speed does not matter.

# clang can generate the inline functions of a precompiled header once, instead of in every unit. They can then no
# longer be inlined, so only unoptimized builds do this. It saves them a quarter of their compile time.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
  set(SHARE_INSTANCES ON)
endif()

# clusterctl_tune(TARGET LEVEL): compiles TARGET with -O<LEVEL> in a release build, and with the precompiled
# header of that level. Other build types keep their own level for every target.
function(clusterctl_tune TARGET LEVEL)
  set(HEADER pch)
  set(OPTIONS "")
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    set(HEADER pch_O${LEVEL})
    set(OPTIONS -O${LEVEL})
  endif()
  target_compile_options(${TARGET} PRIVATE ${OPTIONS})
  if(NOT TARGET ${HEADER})
    file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/pch.cc CONTENT "")
    add_library(${HEADER} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/pch.cc)
    target_compile_options(${HEADER} PRIVATE ${OPTIONS})
    target_precompile_headers(${HEADER} PRIVATE <algorithm> <chrono> <condition_variable> <deque> <functional> <map>
                              <memory> <mutex> <optional> <set> <string> <thread> <variant> <vector> <fmt/format.h>
                              <nlohmann/json.hpp> <tl/expected.hpp>)
    if(SHARE_INSTANCES)
      target_precompile_headers(${HEADER} PRIVATE ${PROJECT_SOURCE_DIR}/cmake/common_instances.h)
      target_compile_options(${HEADER} PRIVATE -fpch-codegen "SHELL:-Xclang -building-pch-with-obj")
      add_library(${HEADER}_code STATIC $<TARGET_OBJECTS:${HEADER}>)
      target_link_libraries(${HEADER}_code PRIVATE fmt_archive)
    endif()
  endif()
  target_precompile_headers(${TARGET} REUSE_FROM ${HEADER})
  if(SHARE_INSTANCES)
    target_link_libraries(${TARGET} PRIVATE ${HEADER}_code)
  endif()
endfunction()

# clusterctl_unity(TARGET): compiles the files of each folder as one unit, so that they share template instances.
# File-local names must therefore differ within a folder, unless a file has SKIP_UNITY_BUILD_INCLUSION.
function(clusterctl_unity TARGET)
  if(NOT CLUSTERCTL_UNITY)
    return()
  endif()
  set_target_properties(${TARGET} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP)
  get_target_property(SOURCES ${TARGET} SOURCES)
  foreach(SOURCE ${SOURCES})
    cmake_path(ABSOLUTE_PATH SOURCE)
    cmake_path(GET SOURCE PARENT_PATH FOLDER)
    cmake_path(GET FOLDER FILENAME GROUP)
    set_source_files_properties(${SOURCE} PROPERTIES UNITY_GROUP ${GROUP})
  endforeach()
endfunction()

# ccache, when present. Paths are made relative so that several checkouts share one cache.
find_program(CCACHE ccache)
if(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(LAUNCHER env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1
               CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
  set(CMAKE_C_COMPILER_LAUNCHER ${LAUNCHER})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${LAUNCHER})
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-fpch-preprocess>)
  else()
    add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:SHELL:-Xclang -fno-pch-timestamp>")
  endif()
endif()
