# What service authors link: a static library of its own, without anything of the rest.
find_package(Threads REQUIRED)
add_library(clusterctl_naming STATIC
  balancer.cc balancer_c.cc decode.cc json_cursor.cc naming.cc naming_c.cc naming_thread.cc ready.cc
  older_libstdcxx.cc)
set_target_properties(clusterctl_naming PROPERTIES OUTPUT_NAME clusterctl-naming EXPORT_NAME naming)
# Users link it with other compilers, and into shared libraries. POSITION_INDEPENDENT_CODE would come before the
# project's -fPIE, and lose.
target_compile_options(clusterctl_naming PRIVATE -fPIC -fno-lto)
list(JOIN THREAD_FUNCTIONS , THREAD_FUNCTION_LIST)
target_compile_definitions(clusterctl_naming PRIVATE CLUSTERCTL_THREAD_FUNCTIONS=${THREAD_FUNCTION_LIST})
target_include_directories(clusterctl_naming
  PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>
  PRIVATE ${PROJECT_SOURCE_DIR}/src)
target_compile_features(clusterctl_naming PUBLIC cxx_std_17)
target_link_libraries(clusterctl_naming PUBLIC Threads::Threads)

include(CMakePackageConfigHelpers)
set(CMAKE_INSTALL_DEFAULT_COMPONENT_NAME naming)
set(NAMING_CMAKE_DIR ${CMAKE_INSTALL_LIBDIR}/cmake/clusterctl-naming)
install(TARGETS clusterctl_naming EXPORT clusterctl-naming ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/clusterctl DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(EXPORT clusterctl-naming NAMESPACE clusterctl:: DESTINATION ${NAMING_CMAKE_DIR}
        FILE clusterctl-naming-targets.cmake)
configure_file(clusterctl-naming-config.cmake.in clusterctl-naming-config.cmake @ONLY)
write_basic_package_version_file(clusterctl-naming-config-version.cmake COMPATIBILITY AnyNewerVersion)
# The way up from where the .pc file lies: the package works wherever it is moved to.
file(RELATIVE_PATH NAMING_UP /p/${CMAKE_INSTALL_LIBDIR}/pkgconfig /p)
configure_file(clusterctl-naming.pc.in clusterctl-naming.pc @ONLY)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/clusterctl-naming-config.cmake
              ${CMAKE_CURRENT_BINARY_DIR}/clusterctl-naming-config-version.cmake
        DESTINATION ${NAMING_CMAKE_DIR})
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/clusterctl-naming.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
