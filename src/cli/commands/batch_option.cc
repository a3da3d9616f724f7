#include "cli/commands/batch_option.h"

#include <CLI/CLI.hpp>
#include <string>

#include "model/plan/batch_rule.h"

namespace cctl::cli {

void addBatchOption(CLI::App& app, std::optional<Batch>& batch) {
  app.add_option_function<std::string>(
         "--batch", [&batch](const std::string& text) { batch = parseBatch(text).value(); })
      ->type_name("SIZE")
      ->check([](const std::string& text) {
        const Result<Batch> parsed = parseBatch(text);
        return parsed ? std::string() : parsed.error().message;
      });
}

}  // namespace cctl::cli
