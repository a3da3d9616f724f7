# Only the benchmark builds it.
add_executable(rebalance_plan EXCLUDE_FROM_ALL rebalance_plan.cc)
target_link_libraries(rebalance_plan PRIVATE layer_model)
