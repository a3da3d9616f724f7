#include "protocol/sparse_file.h"

#include <doctest/doctest.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <random>

#include "base/file.h"

namespace cctl::protocol {
namespace {

struct SparseCopy {
  Fd file{::memfd_create("copy", MFD_CLOEXEC)};
  size_t sent = 0;
  struct stat info{};
};

// Of a file of `size` bytes, in which only `content` at `offset` is no hole.
SparseCopy copySparse(off_t size, off_t offset, const std::string& content) {
  Fd source(::memfd_create("source", MFD_CLOEXEC));
  REQUIRE(::ftruncate(source.get(), size) == 0);
  REQUIRE(::pwrite(source.get(), content.data(), content.size(), offset) == std::ssize(content));
  SparseCopy copy;
  for (SparseFileReader reader(std::move(source)); !reader.hasEnded();) {
    const std::vector<std::string> frames = reader.next().value();
    for (const std::string& frame : frames) {
      copy.sent += frame.size();
      REQUIRE(writeSparseFrame(copy.file.get(), frame));
    }
  }
  REQUIRE(::fstat(copy.file.get(), &copy.info) == 0);
  CHECK(copy.info.st_size == size);
  std::string found(content.size(), '?');
  CHECK(::pread(copy.file.get(), found.data(), found.size(), offset) == std::ssize(content));
  CHECK((found == content));
  return copy;
}

std::string sparseNoise(size_t size) {
  std::minstd_rand random;
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random() >> 8U);
  return bytes;
}

TEST_CASE("sparse file: holes are not read, wherever they are") {
  constexpr off_t kTerabyte = off_t{1} << 40;
  for (const off_t offset : {off_t{0}, kTerabyte / 2 + 7, kTerabyte - 100'001})
    CHECK(copySparse(kTerabyte, offset, sparseNoise(100'001)).sent < 110'000);
  copySparse(0, 0, "");
  copySparse(kTerabyte, 0, "");
  copySparse(1, 0, "x");
}

TEST_CASE("sparse file: written zeros are skipped, and text is compressed") {
  std::string content = sparseNoise(1 << 16);
  for (int i = 0; i < 20; ++i) content += std::string(15 << 12, '\0') + sparseNoise(1 << 12);
  CHECK(copySparse(std::ssize(content), 0, content).sent < 150'000);
  CHECK(copySparse(1 << 20, 0, std::string(1 << 20, 'a')).sent < 10'000);
}

TEST_CASE("sparse file: a damaged frame is refused") {
  const SparseCopy copy;
  for (const std::string& frame : {std::string("short"), std::string(8, '\0') + "Zx",
                                   std::string(8, '\xff') + "Px", std::string(8, '\xff')})
    CHECK_FALSE(writeSparseFrame(copy.file.get(), frame));
}

}  // namespace
}  // namespace cctl::protocol
