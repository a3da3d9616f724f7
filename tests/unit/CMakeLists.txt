add_library(unit_main STATIC main.cc)
target_compile_options(unit_main PRIVATE -O0)

set(UNITS_OF_ops "advice change commands engine placement plan serving serving_checks"
                 "artifacts checkout core doctor effects etcd fleet ingress masters ops ports queries rendering secrets state")

# One program of unit tests for each layer.
if(NOT CLUSTERCTL_UNIT STREQUAL "lower")
  foreach(LAYER ops serve cli)
    clusterctl_unit_test(${LAYER} ${LAYER})
  endforeach()
  target_link_libraries(unit_ops PRIVATE ops_world)
  target_link_libraries(unit_serve PRIVATE ops_world)
endif()
foreach(LAYER base model protocol registry shim transport release http)
  clusterctl_unit_test(${LAYER} ${LAYER})
endforeach()
target_link_libraries(unit_registry PRIVATE registry_history)
clusterctl_unit_test(naming)
target_sources(unit_naming PRIVATE naming/from_c.c naming/balancer_from_c.c)
set_source_files_properties(naming/from_c.c naming/balancer_from_c.c PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
target_include_directories(unit_naming PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_link_libraries(unit_naming PRIVATE clusterctl_naming)
if(TARGET sudoku_core)
  clusterctl_unit_test(sudoku base)
  if(TARGET unit_sudoku)
    target_link_libraries(unit_sudoku PRIVATE sudoku_core)
  endif()
endif()

# __FILE__ is a relative path in some builds.
set_source_files_properties(model/load_test.cc cli/command_record_test.cc PROPERTIES COMPILE_DEFINITIONS
                            CLUSTERCTL_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

# The tests themselves are never optimized, so __OPTIMIZE__ says nothing about the layer.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" AND NOT CMAKE_CXX_FLAGS_DEBUG MATCHES "-O[1-3s]")
  set_source_files_properties(model/hostile_test.cc PROPERTIES COMPILE_DEFINITIONS CLUSTERCTL_UNOPTIMIZED)
endif()
