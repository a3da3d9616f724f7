// A value, or the text of what went wrong.
#pragma once

#include <expected>
#include <string>

namespace sudoku {

using Failure = std::unexpected<std::string>;

template <class T>
using OrError = std::expected<T, std::string>;

}  // namespace sudoku
