clusterctl_layer(shim OPTIMIZE s DEPS base model protocol registry LINK ${ZLIB_ARCHIVE} ${NETTLE_ARCHIVE}
                 UNITS "control install shim" "image platform prepare releases supervise" "backup data launch os storage"
                       "chain container forward links monitor nat records" "decide handover ingress logs persist runs")
# What these name for themselves alone would meet others' names in a unity build.
set_source_files_properties(logs/log_archive.cc os/spawn.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${SECCOMP_PROFILE})
file(READ ${SECCOMP_PROFILE} SECCOMP_TEXT)
string(REGEX REPLACE "[\t\n]" "" SECCOMP_TEXT "${SECCOMP_TEXT}")
configure_file(container/seccomp_text.cc.in seccomp_text.cc @ONLY)
target_sources(layer_shim PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/seccomp_text.cc)

# The shim: small, and fully static so that it runs on any Linux host of its architecture.
add_executable(clusterctl-shim main.cc)
target_link_libraries(clusterctl-shim PRIVATE layer_shim)
if(NOT CLUSTERCTL_SANITIZE)
  clusterctl_link_statically(clusterctl-shim -static-pie)
  target_link_options(clusterctl-shim PRIVATE -Wl,--build-id=none)
  # Packed relocations save 100 KB of memory. They need glibc 2.36, which introduced DT_RELR.
  include(CheckLinkerFlag)
  include(CheckSymbolExists)
  check_symbol_exists(DT_RELR elf.h LIBC_HAS_RELR)
  check_linker_flag(CXX LINKER:--fatal-warnings,-z,pack-relative-relocs LINKER_HAS_RELR)
  if(LIBC_HAS_RELR AND LINKER_HAS_RELR AND NOT HAS_LLD AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    target_link_options(clusterctl-shim PRIVATE LINKER:-z,pack-relative-relocs)
  endif()
endif()
include(releases/zstd.cmake)
clusterctl_tune(clusterctl-shim s)
set_target_properties(clusterctl-shim PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/shim)

# Without symbols: what bootstrap places on hosts.
find_program(GNU_STRIP strip REQUIRED)
set(SHIM_STRIPPED ${PROJECT_BINARY_DIR}/clusterctl-shim)
add_custom_command(
  OUTPUT ${SHIM_STRIPPED}
  COMMAND ${GNU_STRIP} -s -o ${SHIM_STRIPPED} $<TARGET_FILE:clusterctl-shim>
  DEPENDS clusterctl-shim
  COMMENT "Stripping clusterctl-shim")
add_custom_target(shim_stripped ALL DEPENDS ${SHIM_STRIPPED})

# Its bytes as the symbols clusterctl_shim_begin and clusterctl_shim_end (embedded.h). Link the
# library's objects with $<TARGET_OBJECTS:shim_embedded> or by linking shim_embedded itself.
set(SHIM_ASSEMBLY ${CMAKE_CURRENT_BINARY_DIR}/shim_embedded.S)
clusterctl_embed(${SHIM_ASSEMBLY} clusterctl_shim ${SHIM_STRIPPED})
add_library(shim_embedded OBJECT ${SHIM_ASSEMBLY})
add_dependencies(shim_embedded shim_stripped)
target_include_directories(shim_embedded PUBLIC ${PROJECT_SOURCE_DIR}/src)
# ccache does not know what .incbin reads.
set_target_properties(shim_embedded PROPERTIES ASM_COMPILER_LAUNCHER "")
