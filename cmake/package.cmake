# What `cmake --install` and the packages contain. packaging/build.py installs the component `clusterctl`, and
# `naming` of src/naming.
if(NOT TARGET clusterctl)
  return()
endif()

# Sanitized builds use the shared runtime libraries, and are never shipped.
if(NOT CLUSTERCTL_SANITIZE)
  add_library(glibc_compat OBJECT ${PROJECT_SOURCE_DIR}/packaging/glibc_compat.c)
  target_link_options(glibc_compat INTERFACE LINKER:--wrap=arc4random LINKER:--wrap=_dl_find_object)
  target_link_libraries(clusterctl PRIVATE glibc_compat)
endif()

# clusterctl with the shims for both x86-64 and aarch64. packaging/build.py copies the shim of the other
# architecture into place, and builds this target.
set(PACKAGE_DIR ${PROJECT_BINARY_DIR}/package)
clusterctl_embed(${PACKAGE_DIR}/other_shim.S clusterctl_other_shim ${PACKAGE_DIR}/other-shim)
add_executable(clusterctl_package EXCLUDE_FROM_ALL src/cli/main.cc ${PACKAGE_DIR}/other_shim.S)
target_link_libraries(clusterctl_package PRIVATE layer_cli shim_embedded $<TARGET_NAME_IF_EXISTS:glibc_compat>)
target_link_options(clusterctl_package PRIVATE -pie -static-libstdc++ -static-libgcc
                    LINKER:--require-defined=clusterctl_other_shim_begin)
set_target_properties(clusterctl_package PROPERTIES OUTPUT_NAME clusterctl RUNTIME_OUTPUT_DIRECTORY ${PACKAGE_DIR}
                      SKIP_BUILD_RPATH ON)

set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME clusterctl)
install(TARGETS clusterctl RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
foreach(SECTION 1 5)
  install(DIRECTORY man/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man${SECTION} FILES_MATCHING PATTERN "*.${SECTION}")
endforeach()
install(DIRECTORY playbooks DESTINATION ${CMAKE_INSTALL_DATADIR}/clusterctl)
# In the layout of the repository, so that the links between the pages work.
file(GLOB TOP_PAGES CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/*.md)
install(FILES ${TOP_PAGES} DESTINATION ${CMAKE_INSTALL_DOCDIR})
install(DIRECTORY docs DESTINATION ${CMAKE_INSTALL_DOCDIR})

# clusterctl_install_completion(SHELL PATH): installs the script that clusterctl prints for SHELL.
function(clusterctl_install_completion SHELL PATH)
  cmake_path(GET PATH PARENT_PATH DIRECTORY)
  cmake_path(GET PATH FILENAME NAME)
  set(SCRIPT ${PROJECT_BINARY_DIR}/completion.${SHELL})
  install(CODE "execute_process(COMMAND \"$<TARGET_FILE:clusterctl>\" completion ${SHELL}
                                OUTPUT_FILE \"${SCRIPT}\" COMMAND_ERROR_IS_FATAL ANY)")
  install(FILES ${SCRIPT} DESTINATION ${CMAKE_INSTALL_DATADIR}/${DIRECTORY} RENAME ${NAME})
endfunction()
clusterctl_install_completion(bash bash-completion/completions/clusterctl)
clusterctl_install_completion(zsh zsh/site-functions/_clusterctl)
clusterctl_install_completion(fish fish/vendor_completions.d/clusterctl.fish)
