# Only the benchmark builds it.
add_executable(simulated_master EXCLUDE_FROM_ALL simulated_fleet.cc simulated_master.cc)
target_link_libraries(simulated_master PRIVATE layer_cli ops_world)
clusterctl_tune(simulated_master 1 UPPER)
