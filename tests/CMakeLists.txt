# With clang, doctest 2.4.9 includes <ciso646>, which libstdc++ answers with a #warning.
add_compile_options($<$<CXX_COMPILER_ID:Clang>:-Wno-cpp>)

add_subdirectory(sim)
if(CLUSTERCTL_UNIT)
  add_subdirectory(unit)
endif()
add_subdirectory(fuzz)
if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/drivers/CMakeLists.txt AND NOT CLUSTERCTL_UNIT_ONLY)
  add_subdirectory(drivers)
endif()

# tools/run_tests.py finds the Python scripts test_*.py by itself; they are not registered here.

if(CLUSTERCTL_UNIT)
  add_test(NAME check_layers COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check_layers.py)
  add_test(NAME check_layers_self COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check_layers.py --self-test)
  set_tests_properties(check_layers check_layers_self PROPERTIES LABELS unit)
endif()

if(CLUSTERCTL_SANITIZE STREQUAL "thread")
  add_test(NAME master_races COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/e2e/masters/master_races.py
           $<TARGET_FILE:clusterctl>)
  add_test(NAME parallel_races COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/e2e/deploys/parallel_races.py
           $<TARGET_FILE:clusterctl>)
  set_tests_properties(master_races parallel_races PROPERTIES LABELS unit TIMEOUT 900
                       ENVIRONMENT PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR}/e2e/support)
endif()

if(NOT CLUSTERCTL_UNIT_ONLY)
  add_test(NAME check_binaries COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check_binaries.py
           $<TARGET_FILE:clusterctl> ${PROJECT_BINARY_DIR}/clusterctl-shim $<TARGET_FILE:layer_shim>)
endif()
