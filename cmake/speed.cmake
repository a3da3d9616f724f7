# Shorter builds: precompiled headers, unity builds, and less optimization where speed does not matter.

# clang can generate the inline functions and template instances of a precompiled header once, instead of in every unit.
# They can then no longer be inlined, so only unoptimized builds do this. instances/lower.h and upper.h list what those
# builds share. The lists affect only the time: a unit generates for itself whatever they lack.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND NOT CMAKE_DISABLE_PRECOMPILE_HEADERS)
  set(SHARE_INSTANCES ON)
  # The largest units need over 1 GB each, so a machine with many CPUs and little memory compiles fewer at once.
  cmake_host_system_information(RESULT MEGABYTES QUERY TOTAL_PHYSICAL_MEMORY)
  math(EXPR COMPILERS "${MEGABYTES} / 1400 + 1")
  set_property(GLOBAL APPEND PROPERTY JOB_POOLS compilers=${COMPILERS})
  set(CMAKE_JOB_POOL_COMPILE compilers)
endif()

# lld links an unoptimized program several times faster than GNU ld. The optimized program is shipped, and keeps the
# system's linker. The check runs again until it succeeds, so that an existing build notices a new lld.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=lld HAS_LLD)
  if(HAS_LLD)
    add_link_options(-fuse-ld=lld)
  else()
    unset(HAS_LLD CACHE)
  endif()
endif()

# The precompiled header NAME, of the common libraries and any further headers.
function(clusterctl_precompile NAME)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/pch.cc CONTENT "")
  add_library(${NAME} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/pch.cc)
  target_precompile_headers(${NAME} PRIVATE <algorithm> <chrono> <condition_variable> <deque> <expected> <functional>
                            <map> <memory> <mutex> <optional> <set> <string> <thread> <variant> <vector> <fmt/format.h>
                            <nlohmann/json.hpp> ${ARGN})
endfunction()

# Compiles TARGET with the header instances/PART.h, and links its users with the code of that header.
function(clusterctl_share_instances TARGET PART)
  set(HEADER pch_${PART})
  if(NOT TARGET ${HEADER})
    clusterctl_precompile(${HEADER} ${PROJECT_SOURCE_DIR}/cmake/instances/${PART}.h)
    target_include_directories(${HEADER} PRIVATE ${PROJECT_SOURCE_DIR}/src)
    target_compile_options(${HEADER} PRIVATE -fpch-codegen "SHELL:-Xclang -building-pch-with-obj")
  endif()
  target_precompile_headers(${TARGET} REUSE_FROM ${HEADER})
  # An object precedes all libraries on the linker's command line, so its code may call any layer. CMake counts the
  # precompiled header among the objects.
  target_link_libraries(${TARGET} PRIVATE $<FILTER:$<TARGET_OBJECTS:${HEADER}>,EXCLUDE,pch$> fmt_archive)
endfunction()

# clusterctl_tune(TARGET LEVEL [UPPER]): compiles TARGET with -O<LEVEL> in a release build, and with a precompiled
# header. Other build types keep their own level for every target. UPPER: the target uses the layer ops.
function(clusterctl_tune TARGET LEVEL)
  if(SHARE_INSTANCES)
    if("UPPER" IN_LIST ARGN)
      clusterctl_share_instances(${TARGET} upper)
    else()
      clusterctl_share_instances(${TARGET} lower)
    endif()
    return()
  endif()
  set(HEADER pch)
  set(OPTIONS "")
  if(CMAKE_BUILD_TYPE STREQUAL "Release")
    set(HEADER pch_O${LEVEL})
    set(OPTIONS -O${LEVEL})
  endif()
  target_compile_options(${TARGET} PRIVATE ${OPTIONS})
  if(CMAKE_DISABLE_PRECOMPILE_HEADERS)
    return()
  endif()
  if(NOT TARGET ${HEADER})
    clusterctl_precompile(${HEADER})
    target_compile_options(${HEADER} PRIVATE ${OPTIONS})
  endif()
  target_precompile_headers(${TARGET} REUSE_FROM ${HEADER})
endfunction()

# clusterctl_unity(TARGET ["FOLDER FOLDER..."]...): compiles the files of each folder as one unit, so that they share
# template instances. Where instances are shared, each list of folders is one unit too; an optimizer would need too much
# memory for that. Each edit recompiles its unit, so join a folder only to a unit that takes a few seconds longer.
# File-local names must differ within a unit, unless a file has SKIP_UNITY_BUILD_INCLUSION.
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
    foreach(FOLDERS IN LISTS ARGN)
      if(SHARE_INSTANCES AND " ${FOLDERS} " MATCHES " ${GROUP} ")
        string(REPLACE " " "_" GROUP "${FOLDERS}")
      endif()
    endforeach()
    set_source_files_properties(${SOURCE} PROPERTIES UNITY_GROUP ${GROUP})
  endforeach()
endfunction()

# ccache, when present. Paths are made relative so that several checkouts share one cache.
find_program(CCACHE ccache)
if(CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  set(LAUNCHER env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1
               CCACHE_SLOPPINESS=pch_defines,time_macros,include_file_mtime,include_file_ctime ${CCACHE})
  if(SHARE_INSTANCES)
    # Otherwise each miss runs the preprocessor first, which reads all that is precompiled again.
    list(INSERT LAUNCHER 1 CCACHE_DEPEND=1)
  endif()
  set(CMAKE_C_COMPILER_LAUNCHER ${LAUNCHER})
  set(CMAKE_CXX_COMPILER_LAUNCHER ${LAUNCHER})
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-fpch-preprocess>)
  else()
    add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:SHELL:-Xclang -fno-pch-timestamp>")
  endif()
endif()
