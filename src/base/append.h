// Joins lists.
#pragma once

#include <vector>

namespace cctl {

template <typename T>
void appendTo(std::vector<T>& all, const std::vector<T>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

}  // namespace cctl
