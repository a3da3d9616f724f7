# The real operations on fake hosts, registers and time.
add_library(ops_world STATIC commands.cc fake_connection.cc fake_host.cc fake_process.cc fake_release.cc
                             election.cc fake_health.cc neighbors.cc serving_sweep.cc
                             installed_masters.cc invariants.cc process.cc round.cc scenarios.cc world.cc)
target_include_directories(ops_world PUBLIC ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(ops_world PUBLIC layer_ops PRIVATE layer_shim)
clusterctl_tune(ops_world 1 UPPER)
clusterctl_unity(ops_world)

# The sweep is too slow under the sanitizers. There, the unit tests of ops run the same code.
if(NOT CLUSTERCTL_UNIT_ONLY)
  add_executable(ops_sim main.cc parallel_sweep.cc ../cluster/fibers.cc)
  target_link_libraries(ops_sim PRIVATE ops_world)
  clusterctl_tune(ops_sim 1 UPPER)
  add_test(NAME ops_sweep COMMAND ops_sim sweep --sample)
  add_test(NAME ops_serving COMMAND ops_sim serving --sample)
  add_test(NAME ops_parallel COMMAND ops_sim parallel --sample)
  add_test(NAME ops_mutants COMMAND ops_sim mutants)
  set_tests_properties(ops_mutants ops_serving PROPERTIES LABELS unit TIMEOUT 1800)
  # The limit is for --full, where a whole sweep needs up to 20 CPU minutes beside other tests.
  set_tests_properties(ops_sweep ops_parallel PROPERTIES LABELS unit TIMEOUT 10800)
endif()
