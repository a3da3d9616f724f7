# Links zstd's decompressor into the shim. Debian's archive also decodes the formats from before
# zstd 1.0, which costs 90 KB. packs.cc rejects such frames, so their functions are left out.
target_link_libraries(layer_shim PUBLIC ${ZSTD_ARCHIVE})
if(NOT CLUSTERCTL_SANITIZE)
  foreach(FORMAT v05 v06 v07)
    foreach(SYMBOL ZBUFF@_createDCtx ZBUFF@_decompressContinue ZBUFF@_decompressInitDictionary ZBUFF@_freeDCtx
                   ZSTD@_createDCtx ZSTD@_decompress_usingDict ZSTD@_findFrameSizeInfoLegacy ZSTD@_freeDCtx
                   ZSTD@_getFrameParams)
      string(REPLACE @ ${FORMAT} SYMBOL ${SYMBOL})
      target_link_options(clusterctl-shim PRIVATE -Wl,--defsym=${SYMBOL}=abort)
    endforeach()
  endforeach()
endif()
