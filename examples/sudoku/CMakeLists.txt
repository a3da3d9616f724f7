# Three example programs. They use the standard library and POSIX only, and the web server the
# naming client that service authors link: this is what their own project could look like.
function(sudoku_compile_quickly TARGET)
  clusterctl_unity(${TARGET})
  if(SHARE_INSTANCES)
    clusterctl_share_instances(${TARGET} lower)
  endif()
endfunction()

file(GLOB SUDOKU_CORE CONFIGURE_DEPENDS core/*.cc)
add_library(sudoku_core STATIC ${SUDOKU_CORE})
sudoku_compile_quickly(sudoku_core)
target_include_directories(sudoku_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})

find_package(Threads REQUIRED)
file(GLOB SUDOKU_NET CONFIGURE_DEPENDS net/*.cc)
add_library(sudoku_net STATIC ${SUDOKU_NET})
sudoku_compile_quickly(sudoku_net)
target_link_libraries(sudoku_net PUBLIC sudoku_core Threads::Threads)

# The page becomes a string of the web server.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/web/page.html)
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/web/page.html)
  file(READ web/page.html SUDOKU_PAGE)
  configure_file(web/page.cc.in page.cc @ONLY)
endif()

add_custom_target(sudoku_programs)

function(sudoku_program TARGET OUTPUT DIRECTORY)
  file(GLOB SOURCES CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${DIRECTORY}/*.cc)
  if(NOT SOURCES)
    return()
  endif()
  add_executable(${TARGET} ${SOURCES} ${ARGN})
  sudoku_compile_quickly(${TARGET})
  target_link_libraries(${TARGET} PRIVATE sudoku_net)
  set_target_properties(${TARGET} PROPERTIES
    OUTPUT_NAME ${OUTPUT} RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/examples/${TARGET}/bin)
  if(CLUSTERCTL_UNIT_ONLY)
    set_target_properties(${TARGET} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
  if(NOT CLUSTERCTL_SANITIZE)
    # A static program runs on any host of its machine type, whatever its libc.
    clusterctl_link_statically(${TARGET} -static)
  endif()
  add_dependencies(sudoku_programs ${TARGET})
endfunction()

# Two releases of each service from the same sources: 1.1.0 adds latencies to the
# solver's /stats and /metrics, and hints and /metrics to the web server.
foreach(VERSION 1.0.0 1.1.0)
  string(COMPARE EQUAL ${VERSION} 1.1.0 NEW)
  sudoku_program(sudoku-solver-${VERSION} sudoku-solver solver)
  sudoku_program(web-server-${VERSION} web-server web ${CMAKE_CURRENT_BINARY_DIR}/page.cc)
  foreach(TARGET sudoku-solver-${VERSION} web-server-${VERSION})
    if(TARGET ${TARGET} AND ${TARGET} MATCHES "^web-server")
      target_link_libraries(${TARGET} PRIVATE clusterctl_naming)
    endif()
    if(TARGET ${TARGET})
      target_compile_definitions(${TARGET} PRIVATE SUDOKU_VERSION="${VERSION}"
        SUDOKU_HAS_LATENCY=$<BOOL:${NEW}> SUDOKU_HAS_HINTS=$<BOOL:${NEW}>)
    endif()
  endforeach()
endforeach()

sudoku_program(sudoku-load sudoku-load load)
