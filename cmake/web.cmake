# The library `web_assets`: the dashboard of web/, bundled and embedded (src/serve/page/assets.h).
include_guard(GLOBAL)

set(WEB_SOURCE ${PROJECT_SOURCE_DIR}/web)
if(CLUSTERCTL_DASHBOARD AND NOT CLUSTERCTL_UNIT_ONLY)
  # The bundle is built from a copy, so that build directories share no files and the source tree is only read.
  set(WEB_BUILD ${PROJECT_BINARY_DIR}/web)
  file(MAKE_DIRECTORY ${WEB_BUILD})
  set(WEB_MANIFESTS ${WEB_SOURCE}/package.json ${WEB_SOURCE}/package-lock.json ${WEB_SOURCE}/.npmrc)
  add_custom_command(
    OUTPUT ${WEB_BUILD}/installed.stamp
    COMMAND ${CMAKE_COMMAND} -E copy ${WEB_MANIFESTS} .
    COMMAND ${NPM} ci --omit=dev --prefer-offline --loglevel=error
    COMMAND ${CMAKE_COMMAND} -E touch installed.stamp
    DEPENDS ${WEB_MANIFESTS}
    WORKING_DIRECTORY ${WEB_BUILD}
    COMMENT "Installing the dashboard's npm packages")

  file(GLOB_RECURSE WEB_FILES CONFIGURE_DEPENDS ${WEB_SOURCE}/src/*)
  set(WEB_ASSETS ${WEB_BUILD}/assets.cc)
  add_custom_command(
    OUTPUT ${WEB_ASSETS}
    COMMAND ${CMAKE_COMMAND} -E rm -rf src dist
    COMMAND ${CMAKE_COMMAND} -E copy_directory ${WEB_SOURCE}/src src
    COMMAND ${CMAKE_COMMAND} -E copy ${WEB_SOURCE}/build.js ${WEB_SOURCE}/tsconfig.json .
    COMMAND ${NODE} build.js dist ${WEB_ASSETS}
    DEPENDS ${WEB_BUILD}/installed.stamp ${WEB_FILES} ${WEB_SOURCE}/build.js ${WEB_SOURCE}/tsconfig.json
    WORKING_DIRECTORY ${WEB_BUILD}
    COMMENT "Bundling the dashboard")
  set_source_files_properties(${WEB_ASSETS} PROPERTIES COMPILE_OPTIONS -Wno-overlength-strings)
else()
  set(WEB_ASSETS ${WEB_SOURCE}/without_dashboard.cc)
endif()

add_library(web_assets STATIC ${WEB_ASSETS})
target_include_directories(web_assets PUBLIC ${PROJECT_SOURCE_DIR}/src)
