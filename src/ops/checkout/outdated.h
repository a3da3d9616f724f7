// The one decision whether a checkout may replace what the cluster has: its code, a file of the
// inventory, or a secret. Pure. The callers gather the facts, and act on the verdict.
#pragma once

#include <functional>

namespace cctl::ops {

enum class CheckoutPart {
  kCode,
  kFile,
  kStoredSecret,  // from a file or a vault
  kShellSecret,   // from environment variables
};

// The checkout's content, among those that the cluster has had.
enum class ContentAge {
  kCurrent,
  kReplaced,  // the cluster has had it before the last change
  kNew,
};

// What an edited manifest does with the keys of the last change, as the stored specs show.
enum class ChangedKeys { kUnknown, kKept, kSetBack };

// A fact that only git knows, and that is asked only if it matters. False if git cannot tell.
using GitFact = std::function<bool()>;
inline bool notShown() { return false; }

// "The change" is the last one that the cluster has recorded of this part.
struct CheckoutFacts {
  CheckoutPart part = CheckoutPart::kFile;
  ContentAge content = ContentAge::kCurrent;
  bool is_same_operator = false;        // has made the change
  bool is_same_pipeline = false;        // likewise
  GitFact has_change = notShown;        // its history has it, so a difference is deliberate
  GitFact is_behind = notShown;         // it has not caught up with the commit of the change
  GitFact edits_other_base = notShown;  // its history lacks the content of the change
  bool has_full_history = false;        // matters only with `keys`
  ChangedKeys keys = ChangedKeys::kUnknown;
};

enum class CheckoutVerdict {
  kApplies,
  kUndoesOwnChange,  // it applies with a warning, in a command that is about this part
  kOutdated,         // it applies only if the command names a version
};

CheckoutVerdict judgeCheckout(const CheckoutFacts& facts);

// Whether the checkout may undo the change without being told to.
bool ownsChange(const CheckoutFacts& facts);

}  // namespace cctl::ops
