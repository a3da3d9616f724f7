// Bytes and inodes that the shim keeps for itself, in case a service fills the disk of ROOT. The
// reserve is many small files, and is given up bit by bit, because that service may take at once
// whatever becomes free.
#pragma once

#include <cstddef>
#include <string>

namespace cctl::shim {

enum class RoomFor {
  kRoutine,  // the registry's log, and endpoints
  kRelief,   // a boot, and the stop or removal of an instance; it alone gets the last quarter
};

// Frees a little of the reserve, if the disk is full.
void drawOnReserve(const std::string& root, RoomFor purpose);
// The same before an append to `file`. The file keeps what was freed, for its next appends.
void drawOnReserveFor(const std::string& root, int file, size_t bytes);
// Whether the disk is full, and the reserve still has room for routine writes.
bool livesOnReserve(const std::string& root);
// Creates what is missing of it, if the disk has room to spare.
void refillReserve(const std::string& root);

}  // namespace cctl::shim
