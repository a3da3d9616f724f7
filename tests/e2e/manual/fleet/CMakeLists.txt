# The reader's own project in docs/fleet.md.
cmake_minimum_required(VERSION 3.21)
project(quotes LANGUAGES CXX)
add_library(server SHARED ../cpp/server.cc)
add_executable(quotes main.cc)
target_link_libraries(quotes PRIVATE server)
install(TARGETS quotes server RUNTIME DESTINATION bin LIBRARY DESTINATION lib)
