# The registry's consensus in a simulated world, and the checker of histories.
add_library(registry_history STATIC history.cc linearizable.cc)
target_include_directories(registry_history PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(registry_history PUBLIC layer_registry)
clusterctl_tune(registry_history 2)

add_executable(registry_sim registry_sim.cc weather.cc)
target_link_libraries(registry_sim PRIVATE registry_history)
clusterctl_tune(registry_sim 2)

# Without the optimizer a schedule takes about ten times as long, so the simulators run fewer.
add_test(NAME registry_sim COMMAND registry_sim run --schedules $<IF:$<CONFIG:Release>,2000,200>)
set_tests_properties(registry_sim PROPERTIES LABELS unit TIMEOUT 900)
if(NOT CLUSTERCTL_SANITIZE)
  add_test(NAME registry_mutants COMMAND registry_sim mutants --schedules 5000)
  set_tests_properties(registry_mutants PROPERTIES LABELS unit TIMEOUT 900)
endif()

add_subdirectory(supervisor)
if(TARGET layer_ops)
  add_subdirectory(ops)
endif()
if(NOT CLUSTERCTL_UNIT_ONLY)
  add_subdirectory(cli)
  add_subdirectory(cluster)
endif()
