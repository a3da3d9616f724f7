# Finds everything that the build needs, and names all that is missing in one error.
option(CLUSTERCTL_DASHBOARD "Build the dashboard, which needs Node.js and npm" ON)
set(MISSING "")

macro(clusterctl_require VARIABLE WHAT DEBIAN_PACKAGE)
  if(NOT ${VARIABLE})
    string(APPEND MISSING "  ${WHAT} (Debian: ${DEBIAN_PACKAGE})\n")
  endif()
endmacro()

macro(clusterctl_find_package NAME VERSION DEBIAN_PACKAGE)
  find_package(${NAME} ${VERSION} QUIET ${ARGN})
  clusterctl_require(${NAME}_FOUND "${NAME} ${VERSION} or newer" "${DEBIAN_PACKAGE}")
endmacro()

macro(clusterctl_find_header VARIABLE HEADER DEBIAN_PACKAGE)
  find_path(${VARIABLE} ${HEADER})
  clusterctl_require(${VARIABLE} "the header ${HEADER}" ${DEBIAN_PACKAGE})
endmacro()

macro(clusterctl_find_archive VARIABLE ARCHIVE DEBIAN_PACKAGE)
  find_library(${VARIABLE} ${ARCHIVE})
  clusterctl_require(${VARIABLE} "the static library ${ARCHIVE}" ${DEBIAN_PACKAGE})
endmacro()

function(clusterctl_check_node RESULT PROGRAM)
  execute_process(COMMAND ${PROGRAM} --print process.versions.node OUTPUT_VARIABLE NODE_VERSION)
  if(NOT NODE_VERSION VERSION_GREATER_EQUAL 26)
    set(${RESULT} FALSE PARENT_SCOPE)
  endif()
endfunction()

clusterctl_find_package(Boost 1.81 "libboost1.81-dev or libboost-dev" CONFIG)
clusterctl_find_package(CLI11 2.1 libcli11-dev)
clusterctl_find_package(nlohmann_json 3.11 nlohmann-json3-dev)
clusterctl_find_package(OpenSSL 3.0 libssl-dev)

clusterctl_find_header(FMT_INCLUDE fmt/format-inl.h libfmt-dev)
clusterctl_find_header(KAINJOW_INCLUDE kainjow/mustache.hpp libkainjow-mustache-dev)
clusterctl_find_header(SSH_INCLUDE libssh/libssh.h libssh-dev)
clusterctl_find_header(YAML_CPP_INCLUDE yaml-cpp/yaml.h libyaml-cpp-dev)

clusterctl_find_archive(BZ2_ARCHIVE libbz2.a libbz2-dev)
clusterctl_find_archive(CRYPTO_ARCHIVE libcrypto.a libssl-dev)
clusterctl_find_archive(LIBARCHIVE_ARCHIVE libarchive.a libarchive-dev)
clusterctl_find_archive(LZMA_ARCHIVE liblzma.a liblzma-dev)
clusterctl_find_archive(NETTLE_ARCHIVE libnettle.a nettle-dev)
clusterctl_find_archive(SSH_ARCHIVE libssh.a libssh-dev)
clusterctl_find_archive(SSL_ARCHIVE libssl.a libssl-dev)
clusterctl_find_archive(YAML_CPP_ARCHIVE libyaml-cpp.a libyaml-cpp-dev)
clusterctl_find_archive(ZLIB_ARCHIVE libz.a zlib1g-dev)
clusterctl_find_archive(ZSTD_ARCHIVE libzstd.a libzstd-dev)

find_file(SECCOMP_PROFILE share/containers/seccomp.json PATHS /usr /usr/local NO_CMAKE_FIND_ROOT_PATH)
clusterctl_require(SECCOMP_PROFILE "the seccomp.json of containers-common" golang-github-containers-common)

if(CLUSTERCTL_DASHBOARD AND NOT CLUSTERCTL_UNIT_ONLY)
  find_program(NODE node VALIDATOR clusterctl_check_node)
  clusterctl_require(NODE "Node.js 26 or newer, unless -DCLUSTERCTL_DASHBOARD=OFF" nodejs)
  find_program(NPM npm)
  clusterctl_require(NPM "npm, unless -DCLUSTERCTL_DASHBOARD=OFF" npm)
endif()
if(BUILD_TESTING)
  clusterctl_find_header(DOCTEST_INCLUDE doctest/doctest.h doctest-dev)
  clusterctl_find_package(Python3 3.9 python3 COMPONENTS Interpreter)
endif()

if(MISSING)
  message(FATAL_ERROR "The build needs these, and did not find them:\n${MISSING}"
                      "Install them, or name their prefix in CMAKE_PREFIX_PATH.")
endif()

# Debian 13's libcrypto can compress with zlib and zstd.
set(CRYPTO_LIBRARIES ${CRYPTO_ARCHIVE} ${ZLIB_ARCHIVE} ${ZSTD_ARCHIVE} dl pthread)
