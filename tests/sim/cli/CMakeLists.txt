# The real command line on the simulator of operations, for tests/e2e/support/simulated.py.
add_executable(clusterctl_sim job.cc main.cc scheduler.cc)
target_link_libraries(clusterctl_sim PRIVATE cluster_world)
clusterctl_tune(clusterctl_sim 0 UPPER)
clusterctl_unity(clusterctl_sim)
