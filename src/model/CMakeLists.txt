clusterctl_layer(model OPTIMIZE 1 DEPS base LINK ${YAML_CPP_ARCHIVE}
                 UNITS "config parse render" "commands compose core place plan reference")
target_include_directories(layer_model SYSTEM PRIVATE ${KAINJOW_INCLUDE} ${YAML_CPP_INCLUDE})
# What the shim uses: together with others these would bring yaml-cpp and its streams into it.
if(NOT CLUSTERCTL_SANITIZE)
  set_source_files_properties(core/endpoint.cc core/names.cc core/node.cc core/output_mask.cc core/replacer.cc
                              core/database_scripts.cc core/schedule.cc core/secrets.cc PROPERTIES UNITY_GROUP shim)
endif()
