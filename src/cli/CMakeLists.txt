clusterctl_layer(cli OPTIMIZE 1 DEPS base model protocol registry transport release ops serve LINK CLI11::CLI11
                 UNITS "cli format import repository" "help remote terminal")

# The prose of the help, as one string literal in a unit of its own.
file(GLOB REFERENCE_FILES CONFIGURE_DEPENDS help/text/*.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${REFERENCE_FILES})
set(REFERENCE_TEXT "")
foreach(FILE ${REFERENCE_FILES})
  file(READ ${FILE} TEXT)
  string(APPEND REFERENCE_TEXT "${TEXT}")
endforeach()
configure_file(help/reference_text.cc.in reference_text.cc @ONLY)
target_sources(layer_cli PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/reference_text.cc)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/reference_text.cc PROPERTIES
                            COMPILE_OPTIONS -Wno-overlength-strings)

if(NOT CLUSTERCTL_UNIT_ONLY OR CLUSTERCTL_SANITIZE STREQUAL "thread")
  add_executable(clusterctl main.cc)
  target_link_libraries(clusterctl PRIVATE layer_cli shim_embedded)
  if(NOT CLUSTERCTL_SANITIZE)
    target_link_options(clusterctl PRIVATE -pie -static-libstdc++ -static-libgcc)
    set_target_properties(clusterctl PROPERTIES SKIP_BUILD_RPATH ON)
  endif()
  set_target_properties(clusterctl PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR})
endif()
