include(${PROJECT_SOURCE_DIR}/cmake/web.cmake)
clusterctl_layer(serve OPTIMIZE 1 DEPS base model protocol registry transport release http ops LINK web_assets
                 UNITS "alerts api consul core" "decide install master sessions")

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS api/openapi.yaml)
file(READ api/openapi.yaml OPENAPI_TEXT)
configure_file(api/openapi_text.cc.in openapi_text.cc @ONLY)
target_sources(layer_serve PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/openapi_text.cc)
set_source_files_properties(${CMAKE_CURRENT_BINARY_DIR}/openapi_text.cc PROPERTIES
                            COMPILE_OPTIONS -Wno-overlength-strings)
