# The real supervisor on fake processes, storage and time.
add_executable(supervisor_sim fake_backups.cc fake_driver.cc fake_storage.cc machine.cc main.cc oracle.cc
                              progress.cc schedule.cc)
target_include_directories(supervisor_sim PRIVATE ${PROJECT_SOURCE_DIR}/tests)
target_link_libraries(supervisor_sim PRIVATE layer_shim)
clusterctl_tune(supervisor_sim 1)
clusterctl_unity(supervisor_sim)

if(CLUSTERCTL_SANITIZE)
  add_test(NAME supervisor_sim COMMAND supervisor_sim run --schedules 10)
else()
  add_test(NAME supervisor_sim COMMAND supervisor_sim run --schedules $<IF:$<CONFIG:Release>,750,50>)
  add_test(NAME supervisor_mutants COMMAND supervisor_sim mutants --schedules 750)
  set_tests_properties(supervisor_mutants PROPERTIES LABELS unit TIMEOUT 900)
endif()
set_tests_properties(supervisor_sim PROPERTIES LABELS unit TIMEOUT 900)
