// Selects lines of a log by time and text, and masks secrets in them. It does no I/O.
#pragma once

#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "model/core/output_mask.h"
#include "protocol/logs.h"

namespace cctl::shim {

class LogFilter {
 public:
  explicit LogFilter(const protocol::LogsRequest& request);
  // For a program's own file, whose lines have no prefix and may be empty.
  LogFilter(std::string grep, int context);

  // The matching lines and their context, with their newlines. An incomplete last line waits for
  // the next call. The search sees the masked text, so that it cannot be used to guess a secret.
  // A line without a time counts as written with the line before it.
  std::string select(std::string_view bytes, const std::vector<std::string>& secrets);
  // The same, line by line.
  std::vector<std::string> feed(std::string_view bytes, const std::vector<std::string>& secrets);
  bool isPastEnd() const { return is_past_end_; }
  size_t waitingBytes() const { return partial_.size(); }

 private:
  void take(std::string_view prefix, std::string_view text, std::string& selected);

  const std::string since_;  // as lines begin; empty: no limit
  const std::string until_;
  const std::string grep_;
  const size_t context_;
  const bool is_plain_ = false;
  std::deque<std::string> before_;  // the lines since the last one that was selected
  size_t after_ = 0;                // lines that are still selected because of the last match
  std::vector<std::string> secrets_;
  OutputMask mask_{secrets_};
  std::string partial_;
  std::string stamp_;  // of the last line that had one
  bool is_past_end_ = false;
};

}  // namespace cctl::shim
