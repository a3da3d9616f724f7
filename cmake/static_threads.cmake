# Threads in static programs.
#
# A libstdc++ that was built for a glibc before 2.34 refers to these functions only weakly. A static link then leaves
# them out, and the program aborts at its first std::thread, or calls a null pointer.
set(THREAD_FUNCTIONS
    cond_broadcast cond_destroy cond_signal cond_wait create detach getspecific join key_create key_delete mutex_lock
    mutex_unlock once rwlock_rdlock rwlock_unlock rwlock_wrlock setspecific)
list(TRANSFORM THREAD_FUNCTIONS PREPEND pthread_)
list(APPEND THREAD_FUNCTIONS sched_yield)

# clusterctl_link_statically(TARGET -static|-static-pie)
function(clusterctl_link_statically TARGET OPTION)
  list(TRANSFORM THREAD_FUNCTIONS PREPEND LINKER:--undefined= OUTPUT_VARIABLE REQUIRED)
  target_link_options(${TARGET} PRIVATE ${OPTION} ${REQUIRED})
  set_target_properties(${TARGET} PROPERTIES SKIP_BUILD_RPATH ON)
endfunction()
