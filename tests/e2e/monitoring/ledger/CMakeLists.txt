# A release with a library, a plugin, glog and separate debug files. test_crashes.py builds it.
cmake_minimum_required(VERSION 3.18)
project(ledger CXX)
find_package(Threads REQUIRED)
find_library(GLOG glog REQUIRED)
add_link_options(LINKER:--build-id)  # ties each debug file to its binary, and is not every compiler's default

add_library(books SHARED books.cc)
set_target_properties(books PROPERTIES VERSION 1.2 SOVERSION 1)
add_library(audit MODULE audit.cc)
add_executable(ledger main.cc)
target_link_libraries(ledger PRIVATE books ${GLOG} Threads::Threads ${CMAKE_DL_LIBS})
set_target_properties(ledger PROPERTIES INSTALL_RPATH "$ORIGIN/../lib64")

install(TARGETS ledger DESTINATION libexec)
install(TARGETS books DESTINATION lib64)
install(TARGETS audit DESTINATION "plug ins")
