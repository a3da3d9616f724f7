clusterctl_layer(release OPTIMIZE 1 DEPS base model)
# Signatures: EVP, from the archive that base names.
target_include_directories(layer_release SYSTEM PRIVATE ${OPENSSL_INCLUDE_DIR})

# libarchive's zip reader refers to bzip2, xz and Nettle. ops/artifacts uses zstd through this layer.
foreach(LIBRARY archive zstd z bz2 lzma nettle)
  find_library(STATIC_${LIBRARY} NAMES lib${LIBRARY}.a REQUIRED)
  target_link_libraries(layer_release PUBLIC ${STATIC_${LIBRARY}})
endforeach()
# See archive_reader.cc.
target_link_options(layer_release INTERFACE LINKER:--wrap=archive_mstring_copy_mbs_len_l)
