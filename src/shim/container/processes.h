// Finds the parts of a container from its holder's PID. Nothing else about it is stored.
#pragma once

#include <string>

namespace cctl::shim {

// Never the same for two processes. Empty if it has ended.
std::string containerNameOf(int holder);
int holderOf(const std::string& container_name);
bool holderLives(const std::string& container_name);

// 0 while there is none.
int runnerOf(int holder);
int containerProgramOf(int holder);

// Where the host sees a path of the runner's mount namespace.
std::string runnerPath(int holder, const char* path);

}  // namespace cctl::shim
