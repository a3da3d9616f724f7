# libFuzzer targets, built with clang only:
#   cmake --preset clang -B build/fuzz -DCMAKE_BUILD_TYPE=Debug -DCLUSTERCTL_UNIT_ONLY=ON \
#         -DCLUSTERCTL_SANITIZE=fuzzer-no-link,address,undefined
#   ninja -C build/fuzz fuzz_inventory
#   mkdir build/corpus && build/fuzz/tests/fuzz/fuzz_inventory -max_total_time=60 build/corpus tests/data/inventories
if(CLUSTERCTL_SANITIZE MATCHES "fuzzer-no-link")
  add_executable(fuzz_inventory fuzz_inventory.cc)
  target_link_libraries(fuzz_inventory PRIVATE layer_model)
  target_link_options(fuzz_inventory PRIVATE -fsanitize=fuzzer)
endif()

# clusterctl_fuzzer(NAME "LAYER..." TARGET...): the program fuzz_NAME, which mutates inputs itself and works with any
# compiler. Each target runs for a second along with the unit tests, and for longer in `./dev soak`.
function(clusterctl_fuzzer NAME LAYERS)
  add_executable(fuzz_${NAME} fuzz_${NAME}.cc)
  list(TRANSFORM LAYERS PREPEND layer_)
  target_link_libraries(fuzz_${NAME} PRIVATE ${LAYERS})
  clusterctl_tune(fuzz_${NAME} 0)
  if(NOT CLUSTERCTL_UNIT)
    set_target_properties(fuzz_${NAME} PROPERTIES EXCLUDE_FROM_ALL ON)
    return()
  endif()
  foreach(TARGET ${ARGN})
    add_test(NAME fuzz_${TARGET} COMMAND fuzz_${NAME} ${TARGET} 1 1)
    set_tests_properties(fuzz_${TARGET} PROPERTIES LABELS unit TIMEOUT 120)
  endforeach()
endfunction()

clusterctl_fuzzer(shim shim
                  control naming frames messages state journal hooks records names generation release identity
                  notification views proc file-list http-response grpc-health chain dns)
clusterctl_fuzzer(release release armour blob key signers playbook upload-header)
clusterctl_fuzzer(import model compose mounted-config dotenv image-table image-config)
clusterctl_fuzzer(formats "shim;transport;release;http"
                  http-request http-reply url cron data-archive pack release-archive mux)

# The same targets under libFuzzer, for `./dev soak`. Only the parsers are compiled again with coverage, which takes a
# fraction of the time that their layers would.
if(CLUSTERCTL_SANITIZE MATCHES address AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(PARSERS base/base64.cc base/digest.cc base/file.cc base/result.cc base/temp_dir.cc base/temporary.cc base/url.cc
              http/message.cc http/parser.cc http/proxy.cc http/request.cc model/core/schedule.cc model/core/names.cc
              model/core/utf8.cc protocol/pack.cc release/decompressor.cc release/zip_directory.cc
              shim/data/accounts.cc shim/data/unpack.cc shim/releases/packs.cc transport/openssh/mux_wire.cc
              transport/wait.cc)
  list(TRANSFORM PARSERS PREPEND ${PROJECT_SOURCE_DIR}/src/)
  add_executable(libfuzzer_formats EXCLUDE_FROM_ALL libfuzzer_main.cc fuzz_formats.cc ${PARSERS})
  target_include_directories(libfuzzer_formats PRIVATE ${PROJECT_SOURCE_DIR}/src)
  target_compile_definitions(libfuzzer_formats PRIVATE CLUSTERCTL_LIBFUZZER)
  target_compile_options(libfuzzer_formats PRIVATE -fsanitize=fuzzer)
  target_link_options(libfuzzer_formats PRIVATE -fsanitize=fuzzer)
  target_link_libraries(libfuzzer_formats PRIVATE fmt_archive ${CRYPTO_ARCHIVE} ${STATIC_zstd} ${STATIC_z})
  target_precompile_headers(libfuzzer_formats PRIVATE <chrono> <expected> <functional> <map> <fmt/format.h>)
endif()
