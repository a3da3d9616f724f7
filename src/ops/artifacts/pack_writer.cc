#include "ops/artifacts/pack_writer.h"

#include <zstd.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <thread>

#include "base/file.h"
#include "ops/fleet/runtime.h"
#include "protocol/file_list.h"
#include "protocol/pack.h"

namespace cctl::ops {
namespace {

constexpr uint64_t kPlainReadSize = 256u << 10;
constexpr int kPlainLevel = 5;  // still several times faster than a slow link
constexpr int kPatchLevel = 9;
constexpr int kFastPlainLevel = 1;
constexpr int kFastPatchLevel = 3;
constexpr int kPatchWindowLog = 25;  // covers a segment and its base
constexpr int kPatchHashLog = 23;

std::string withoutDigits(std::string path) {
  std::erase_if(path, [](char c) { return c >= '0' && c <= '9'; });
  return path;
}

// The base of a segment is the range around the same relative position in the old file.
protocol::PackSegment patchSegment(const PackInput& input, uint64_t offset) {
  const uint64_t size = std::min(protocol::kMaxSegmentSize, input.file->size - offset);
  const uint64_t base_size = std::min(protocol::kMaxSegmentBase, input.base->size);
  const uint64_t middle = offset + size / 2;
  const auto center =
      static_cast<uint64_t>(static_cast<double>(middle) / static_cast<double>(input.file->size) *
                            static_cast<double>(input.base->size));
  const uint64_t start =
      std::min(center - std::min(center, base_size / 2), input.base->size - base_size);
  return {size, 0, start, base_size, input.base->sha256};
}

// A patch has one part. Consecutive files without a base share segments.
struct SegmentPlan {
  struct Part {
    const PackInput* input;
    uint64_t offset;
    uint64_t size;
  };
  protocol::PackSegment header{};
  std::vector<Part> parts{};
};

std::vector<SegmentPlan> planSegments(const std::vector<PackInput>& inputs) {
  std::vector<SegmentPlan> plans;
  for (const PackInput& input : inputs)
    for (uint64_t offset = 0; offset < input.file->size; offset += plans.back().parts.back().size) {
      if (input.base != nullptr) {
        const protocol::PackSegment header = patchSegment(input, offset);
        plans.push_back({header, {{&input, offset, header.size}}});
        continue;
      }
      if (plans.empty() || plans.back().header.base_size > 0 ||
          plans.back().header.size == protocol::kMaxSegmentSize)
        plans.emplace_back();
      SegmentPlan& plan = plans.back();
      const uint64_t size =
          std::min(input.file->size - offset, protocol::kMaxSegmentSize - plan.header.size);
      plan.parts.push_back({&input, offset, size});
      plan.header.size += size;
    }
  return plans;
}

// For one thread.
class SegmentEncoder {
 public:
  SegmentEncoder(const OpenEntry& open_file, const OpenEntry& open_base, PackEffort effort)
      : open_file_(open_file), open_base_(open_base), is_fast_(effort == PackEffort::kFast) {}

  // The result is valid until the next call.
  Result<std::string_view> encode(const SegmentPlan& plan) {
    CCTL_CHECK(readContent(plan));
    return encodeContent(plan);
  }

  // Empty if the files are few.
  Result<std::string> encodeList(const std::vector<PackInput>& inputs) {
    constexpr size_t kListSegmentSize = 1U << 20U;
    std::string segments;
    if (inputs.size() <= protocol::kMostUnlistedFiles) return segments;
    content_.clear();
    for (const PackInput& input : inputs) {
      protocol::appendFileLine(toWireFile(*input.file), content_);
      if (content_.size() < kListSegmentSize && &input != &inputs.back()) continue;
      CCTL_TRY(const std::string_view segment, encodeContent({{.size = content_.size()}}));
      segments += segment;
      content_.clear();
    }
    return segments;
  }

 private:
  Result<std::string_view> encodeContent(const SegmentPlan& plan) {
    ZSTD_CCtx_reset(context_.get(), ZSTD_reset_session_and_parameters);
    if (plan.header.base_size == 0)
      set(ZSTD_c_compressionLevel, is_fast_ ? kFastPlainLevel : kPlainLevel);
    else
      CCTL_CHECK(referToBase(plan));
    constexpr size_t kHeader = protocol::kSegmentHeaderSize;
    encoded_.resize(kHeader + ZSTD_compressBound(content_.size()));
    const size_t size = ZSTD_compress2(context_.get(), encoded_.data() + kHeader,
                                       encoded_.size() - kHeader, content_.data(), content_.size());
    if (ZSTD_isError(size) != 0) return fail(Code::kError, "zstd: {}", ZSTD_getErrorName(size));
    protocol::PackSegment header = plan.header;
    header.frame_size = size;
    protocol::encodeSegmentHeader(header).copy(encoded_.data(), kHeader);
    return std::string_view(encoded_).substr(0, kHeader + size);
  }

  Result<void> readContent(const SegmentPlan& plan) {
    content_.clear();
    for (const SegmentPlan::Part& part : plan.parts) {
      CCTL_TRY(const Fd file, open_file_(*part.input->file));
      for (uint64_t done = 0; done < part.size; done += scratch_.size()) {
        CCTL_CHECK(protocol::readRange(file.get(), part.offset + done,
                                       std::min(part.size - done, kPlainReadSize), scratch_));
        content_ += scratch_;
      }
    }
    return {};
  }

  Result<void> referToBase(const SegmentPlan& plan) {
    CCTL_TRY(const Fd base, open_base_(*plan.parts.front().input->base));
    CCTL_CHECK(
        protocol::readRange(base.get(), plan.header.base_offset, plan.header.base_size, base_));
    set(ZSTD_c_compressionLevel, is_fast_ ? kFastPatchLevel : kPatchLevel);
    set(ZSTD_c_windowLog, kPatchWindowLog);
    if (is_fast_)
      set(ZSTD_c_enableLongDistanceMatching, 1);
    else
      set(ZSTD_c_hashLog, kPatchHashLog);
    ZSTD_CCtx_refPrefix(context_.get(), base_.data(), base_.size());
    return {};
  }

  void set(ZSTD_cParameter name, int value) { ZSTD_CCtx_setParameter(context_.get(), name, value); }

  const OpenEntry& open_file_;
  const OpenEntry& open_base_;
  bool is_fast_;
  std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context_{ZSTD_createCCtx(), ZSTD_freeCCtx};
  std::string content_;
  std::string scratch_;
  std::string base_;
  std::string encoded_;
};

std::atomic<size_t> pack_threads = std::clamp<size_t>(std::thread::hardware_concurrency(), 1, 4);

}  // namespace

protocol::ReleaseFile toWireFile(const FileEntry& file) {
  return {file.path, file.sha256, file.size, file.isExecutable(), file.link_target};
}

std::vector<PackInput> pairWithBases(const ReleaseInfo& release,
                                     const std::vector<uint32_t>& needed, const ReleaseInfo* base) {
  std::map<std::string, const FileEntry*> by_path;
  std::map<std::string, const FileEntry*> by_pattern;
  if (base != nullptr) {
    for (const FileEntry& file : base->files) {
      if (file.size < kSmallestPatchedFile) continue;
      by_path.emplace(file.path, &file);
      by_pattern.emplace(withoutDigits(file.path), &file);
    }
  }
  std::vector<PackInput> inputs;
  for (const uint32_t index : needed) {
    const FileEntry& file = release.files[index];
    inputs.push_back({&file, nullptr});
    if (file.size < kSmallestPatchedFile) continue;
    if (const auto same = by_path.find(file.path); same != by_path.end())
      inputs.back().base = same->second;
    else if (const auto alike = by_pattern.find(withoutDigits(file.path));
             alike != by_pattern.end())
      inputs.back().base = alike->second;
  }
  return inputs;
}

void limitPackThreads(size_t threads) { pack_threads = threads; }

Result<void> writePack(int fd, const std::vector<PackInput>& inputs, const OpenEntry& open_file,
                       const OpenEntry& open_base, PackEffort effort, const CancelToken* cancel) {
  CCTL_TRY(const std::string list, SegmentEncoder(open_file, open_base, effort).encodeList(inputs));
  CCTL_CHECK(writeAll(fd, protocol::encodePackHead(list)));
  const std::vector<SegmentPlan> plans = planSegments(inputs);
  std::atomic<size_t> next = 0;
  std::mutex mutex;  // guards the file and what follows
  std::condition_variable has_advanced;
  size_t written = 0;
  Result<void> result;
  const size_t threads = std::min(pack_threads.load(), plans.size());
  systemRuntime().forEach(threads, threads, [&](size_t) {
    SegmentEncoder encoder(open_file, open_base, effort);
    for (size_t index = next++; index < plans.size(); index = next++) {
      Result<std::string_view> encoded = fail(Code::kCancelled, "interrupted");
      if (cancel == nullptr || !cancel->cancelled()) encoded = encoder.encode(plans[index]);
      std::unique_lock lock(mutex);
      has_advanced.wait(lock, [&] { return written == index || !result; });
      if (result) result = encoded.and_then([&](auto bytes) { return writeAll(fd, bytes); });
      ++written;
      has_advanced.notify_all();
      if (!result) return;
    }
  });
  return result;
}

}  // namespace cctl::ops
