clusterctl_layer(release OPTIMIZE 1 DEPS base model)
# Signatures: EVP, from the archive that base names.
target_include_directories(layer_release SYSTEM PRIVATE ${OPENSSL_INCLUDE_DIR})

# libarchive's zip reader refers to bzip2, xz and Nettle. ops/artifacts uses zstd through this layer.
target_link_libraries(layer_release PUBLIC ${LIBARCHIVE_ARCHIVE} ${ZSTD_ARCHIVE} ${ZLIB_ARCHIVE} ${BZ2_ARCHIVE}
                                           ${LZMA_ARCHIVE} ${NETTLE_ARCHIVE})
# See archive_reader.cc.
target_link_options(layer_release INTERFACE LINKER:--wrap=archive_mstring_copy_mbs_len_l)
