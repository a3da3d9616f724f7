add_library(fmt_archive STATIC ${PROJECT_SOURCE_DIR}/cmake/fmt_archive.cc)
target_include_directories(fmt_archive SYSTEM PUBLIC ${FMT_INCLUDE})
target_compile_options(fmt_archive PRIVATE -w)

# These layers and their unit tests use instances/upper.h.
foreach(LAYER ops serve cli)
  set(PART_OF_${LAYER} UPPER)
endforeach()

# clusterctl_layer(NAME OPTIMIZE level DEPS layer... LINK target... UNITS "folder folder..."...)
# The static library `layer_NAME` of all .cc files below the current directory. clusterctl_unity explains UNITS.
function(clusterctl_layer NAME)
  cmake_parse_arguments(ARG "" "OPTIMIZE" "DEPS;LINK;UNITS" ${ARGN})
  file(GLOB_RECURSE SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
  list(FILTER SOURCES EXCLUDE REGEX "/(main|gss_stubs)\\.cc$")
  add_library(layer_${NAME} STATIC ${SOURCES})
  target_include_directories(layer_${NAME} PUBLIC ${PROJECT_SOURCE_DIR}/src)
  clusterctl_tune(layer_${NAME} ${ARG_OPTIMIZE} ${PART_OF_${NAME}})
  clusterctl_unity(layer_${NAME} ${ARG_UNITS})
  list(TRANSFORM ARG_DEPS PREPEND layer_)
  target_link_libraries(layer_${NAME} PUBLIC ${ARG_DEPS} ${ARG_LINK} fmt_archive
                                             nlohmann_json::nlohmann_json)
endfunction()

# clusterctl_unit_test(NAME layer...): one doctest program of all .cc files below tests/unit/NAME.
# The variable UNITS_OF_NAME joins its folders; see clusterctl_unity.
function(clusterctl_unit_test NAME)
  file(GLOB_RECURSE SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${NAME}/*.cc)
  if(NOT SOURCES)
    return()
  endif()
  add_executable(unit_${NAME} ${SOURCES})
  set(LAYERS ${ARGN})
  list(TRANSFORM LAYERS PREPEND layer_)
  target_link_libraries(unit_${NAME} PRIVATE ${LAYERS} unit_main)
  target_include_directories(unit_${NAME} PRIVATE ${PROJECT_SOURCE_DIR}/tests)
  # Tests are compiled more often than they are run: no optimiser for them.
  clusterctl_tune(unit_${NAME} 0 ${PART_OF_${NAME}})
  # In the others names that one file alone sees would meet.
  if(NOT NAME MATCHES "^(model|release|sudoku)$")
    clusterctl_unity(unit_${NAME} ${UNITS_OF_${NAME}})
  endif()
  add_test(NAME unit_${NAME} COMMAND unit_${NAME})
  set(SECONDS 900)
  if(CLUSTERCTL_SANITIZE)
    set(SECONDS 3600)  # unit_ops then needs over ten CPU minutes
  endif()
  set_tests_properties(unit_${NAME} PROPERTIES LABELS unit TIMEOUT ${SECONDS})
endfunction()
