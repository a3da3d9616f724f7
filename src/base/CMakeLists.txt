clusterctl_layer(base OPTIMIZE 2)
# libcrypto as an archive: only its low-level SHA-256 is used here, which stays small when static.
target_include_directories(layer_base SYSTEM PRIVATE ${OPENSSL_INCLUDE_DIR})
target_link_libraries(layer_base PUBLIC ${CRYPTO_LIBRARIES})
include(${PROJECT_SOURCE_DIR}/cmake/build_info.cmake)
target_link_libraries(layer_base PRIVATE build_info)
