# Beast is slow to compile, so only this file includes it, and it is a unit of its own.
set_source_files_properties(parser.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
clusterctl_layer(http OPTIMIZE 1 DEPS base LINK ${SSL_ARCHIVE} ${CRYPTO_LIBRARIES})
target_link_libraries(layer_http PRIVATE Boost::headers)
