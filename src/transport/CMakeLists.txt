add_library(transport_gss STATIC gss/gss_stubs.cc)

# libssh and what it needs, all as archives, so that clusterctl runs on any glibc system.
clusterctl_layer(transport OPTIMIZE 1 DEPS base protocol
                 LINK ${SSH_ARCHIVE} transport_gss ${CRYPTO_LIBRARIES}
                 UNITS "openssh transport")
target_include_directories(layer_transport SYSTEM PRIVATE ${SSH_INCLUDE} ${OPENSSL_INCLUDE_DIR})
# See ssh_config.cc.
target_link_options(layer_transport INTERFACE LINKER:--wrap=ssh_libssh_proxy_jumps)
