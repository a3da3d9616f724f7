# Programs that e2e tests drive where the command line is too far from what they test.
add_executable(transport_driver transport_driver.cc)
target_link_libraries(transport_driver PRIVATE layer_transport)
clusterctl_tune(transport_driver 0)
target_link_options(transport_driver PRIVATE -static-libgcc -static-libstdc++)

add_executable(registry_driver registry_driver.cc)
target_link_libraries(registry_driver PRIVATE layer_ops)
clusterctl_tune(registry_driver 2 UPPER)
target_link_options(registry_driver PRIVATE -static-libgcc -static-libstdc++)

add_executable(registry_writer registry_writer.cc)
target_link_libraries(registry_writer PRIVATE layer_ops registry_history)
clusterctl_tune(registry_writer 0 UPPER)
target_link_options(registry_writer PRIVATE -static-libgcc -static-libstdc++)

add_executable(clusterctl_faults clusterctl_faults.cc)
target_link_libraries(clusterctl_faults PRIVATE layer_cli shim_embedded)
if(NOT CLUSTERCTL_SANITIZE)
  target_link_options(clusterctl_faults PRIVATE -static-libgcc -static-libstdc++)
endif()
