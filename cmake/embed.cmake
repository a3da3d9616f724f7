# clusterctl_embed(OUTPUT SYMBOL FILE): writes the assembly file OUTPUT, which embeds FILE as the symbols SYMBOL_begin and
# SYMBOL_end. SYMBOL_sha256 is its digest as a C string, so that no command has to hash the file.
function(clusterctl_embed OUTPUT SYMBOL FILE)
  add_custom_command(
    OUTPUT ${FILE}.sha256
    COMMAND ${CMAKE_COMMAND} -E sha256sum ${FILE} > ${FILE}.sha256
    DEPENDS ${FILE}
    COMMENT "Hashing ${FILE}")
  configure_file(${PROJECT_SOURCE_DIR}/cmake/embed.S.in ${OUTPUT} @ONLY)
  set_source_files_properties(${OUTPUT} PROPERTIES OBJECT_DEPENDS "${FILE};${FILE}.sha256")
endfunction()
