# For size: it is a good part of the shim.
clusterctl_layer(protocol OPTIMIZE s DEPS base LINK ${ZLIB_ARCHIVE})
