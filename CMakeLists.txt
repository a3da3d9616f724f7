cmake_minimum_required(VERSION 3.25)
project(clusterctl VERSION 0.7.0 LANGUAGES C CXX ASM)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

set(CLUSTERCTL_SANITIZE "" CACHE STRING "Sanitizers for every target, as -fsanitize= takes them")
option(CLUSTERCTL_UNIT_ONLY "Build only what the unit tests need" OFF)
set(CLUSTERCTL_UNIT ON CACHE STRING "Which unit tests to build: ON, OFF or lower (all but those of ops, serve and cli)")
option(CLUSTERCTL_UNITY "Compile each folder as one unit" ON)

include(GNUInstallDirs)
include(CTest)
include(cmake/dependencies.cmake)
include(cmake/warnings.cmake)
include(cmake/speed.cmake)
include(cmake/layer.cmake)

# One static library per layer; tests/check_layers.py holds the includes to the
# table in ARCHITECTURE.md.
add_subdirectory(src)
add_subdirectory(examples)
if(BUILD_TESTING)
  add_subdirectory(tests)
  if(NOT CLUSTERCTL_UNIT_ONLY)
    add_subdirectory(bench/serve)
  endif()
endif()
include(cmake/package.cmake)
