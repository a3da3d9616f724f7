# Warnings are errors in CI, and with the compilers that CI uses. Those of another compiler must not stop a user's build.
set(WERROR "")
if("$ENV{CLUSTERCTL_WERROR}" OR "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^(GNU 16|Clang 22)\\.")
  set(WERROR -Werror)
endif()

# Flags that hold for every file of ours; third-party headers are SYSTEM.
add_compile_options(-Wall -Wextra -Wpedantic -Wconversion -Wshadow ${WERROR} -ffunction-sections
                    -fdata-sections -fPIE)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # These give false positives wherever the optimizer inlines a short string or an optional.
  add_compile_options(-Wno-array-bounds -Wno-stringop-overread -Wno-stringop-overflow -Wno-maybe-uninitialized)
else()
  add_compile_options(-Wno-c2y-extensions)  # __COUNTER__
endif()
add_link_options(-Wl,--gc-sections)
if(CLUSTERCTL_SANITIZE)
  add_compile_options(-fsanitize=${CLUSTERCTL_SANITIZE} -fno-omit-frame-pointer
                      -fno-sanitize-recover=all)
  if(CLUSTERCTL_SANITIZE MATCHES "undefined")
    # A third of the compiler's time, for what the address sanitizer and the processor tell as well.
    add_compile_options(-fno-sanitize=null,alignment,vptr,object-size)
  endif()
  add_link_options(-fsanitize=${CLUSTERCTL_SANITIZE})
  if(CLUSTERCTL_SANITIZE MATCHES "address" AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    # The same checks, as calls instead of inline code: a tenth less compile time.
    add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-fsanitize-address-outline-instrumentation>)
  endif()
endif()
if(CMAKE_BUILD_TYPE STREQUAL "Release")
  # Broken invariants must abort in the shipped binary too.
  string(REPLACE "-DNDEBUG" "" CMAKE_CXX_FLAGS_RELEASE "${CMAKE_CXX_FLAGS_RELEASE}")
  string(REPLACE "-O3" "-O2" CMAKE_CXX_FLAGS_RELEASE "${CMAKE_CXX_FLAGS_RELEASE}")
endif()
