// Masks secrets in what a program wrote: in logs, output, the journal and the history. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "model/core/replacer.h"

namespace cctl {

// Finds each value and each of its lines, also escaped for a URL, XML or JSON, and a start of one
// that the end of the text cuts off.
class OutputMask {
 public:
  // A caller that knows `longest_text` saves the work of preparing the rest of longer values.
  explicit OutputMask(const std::vector<std::string>& values, size_t longest_text = SIZE_MAX);

  std::string apply(std::string_view text) const { return replacer_.apply(text); }

  // Where to cut a longer text that starts with `start`, so that no secret is cut in two.
  size_t safeCutOf(std::string_view start) const {
    Replacer::Scan scan;
    replacer_.feed(scan, start);
    const size_t cut = start.size() - scan.held.size();
    return cut > 0 ? cut : start.size();
  }

  // For a stream: holds back an end that may be the start of a secret, until the next call.
  std::string feed(std::string_view bytes) { return replacer_.feed(stream_, bytes); }
  std::string finish() { return replacer_.finish(stream_); }
  bool hasMasked() const { return stream_.has_replaced; }

 private:
  Replacer replacer_;
  Replacer::Scan stream_;
};

}  // namespace cctl
