// Text for people: colours, tables, and the progress of an operation.
#pragma once

#include <condition_variable>
#include <cstdio>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "cli/advice.h"
#include "cli/terminal/activities.h"
#include "cli/terminal/escape.h"
#include "ops/fleet/event.h"

namespace cctl::cli {

enum class Style { kPlain, kBold, kDim, kGood, kBad, kWarn };

// Writes SGR sequences only where they are wanted. Bytes from hosts go through printable().
class Painter {
 public:
  // `columns` replaces the width of this process's terminal.
  explicit Painter(bool colour, bool fit_tables = false, std::optional<size_t> columns = {})
      : colour_(colour), fit_tables_(fit_tables), columns_(columns) {}
  bool hasColour() const { return colour_; }
  std::string paint(Style style, const std::string& text) const;
  // The current width of the terminal on standard output; 0 if tables have no limit.
  size_t tableColumns() const;

 private:
  bool colour_;
  bool fit_tables_;
  std::optional<size_t> columns_;
};

// Lines after the first stand below it, further in as they are by themselves.
std::string belowEachOther(std::string text);

// Columns as wide as their widest cell, two blanks apart; the last one is not padded.
class Table {
 public:
  // `optional` names the columns that a narrow terminal may hide, the least important first.
  explicit Table(std::vector<std::string> header, std::vector<std::string> optional = {})
      : header_(std::move(header)), optional_(std::move(optional)) {}
  void add(std::vector<std::string> row) { add(std::move(row), Style::kPlain); }
  void add(std::vector<std::string> row, Style style);
  bool empty() const { return rows_.empty(); }
  std::string text(const Painter& painter) const { return text(painter, painter.tableColumns()); }
  // Fitted to `columns`, unless that is 0. A last cell that does not fit goes below its row.
  std::string text(const Painter& painter, size_t columns) const;

 private:
  struct Row {
    std::vector<std::string> cells;
    Style style;
  };
  std::vector<std::string> header_;
  std::vector<std::string> optional_;
  std::vector<Row> rows_;
};

enum class Verbosity { kQuiet, kNormal, kVerbose };

// Shows events on standard error: plain lines, and on a terminal also a live line for each service
// that runs, with what is going on and for how long. Thread-safe.
class Progress final : public ops::EventSink {
 public:
  Progress(std::FILE* out, bool live, Painter painter, Verbosity verbosity);
  ~Progress() override;
  void onEvent(const ops::OpEvent& event) override;
  // Adds a progress bar to the live line until the next phase.
  void onTransfer(const std::string& host, uint64_t sent, uint64_t total) override;
  void onTransferOf(const std::string& service, const std::string& host, uint64_t sent,
                    uint64_t total) override;
  void onProgress(const ops::ServiceProgress& progress) override;
  // Takes the living line away: before results are printed.
  void finish();
  // The living line is away meanwhile: somebody types.
  void pause(bool paused);
  // Shows nothing from now on: another one has the screen, and says what matters.
  void hush();
  // Passes events to `sink` instead of showing them. Call it before the first event.
  void forwardTo(ops::EventSink& sink) { forward_ = &sink; }
  void setAdvice(Advice advice) { advice_ = std::move(advice); }  // the same

 private:
  void animate();
  void clearLine();
  void drawLine();
  void print(const ops::OpEvent& event);

  std::FILE* const out_;
  const bool live_;
  const Painter painter_;
  const Verbosity verbosity_;
  ops::EventSink* forward_ = nullptr;
  Advice advice_;

  std::mutex mutex_;
  std::condition_variable changed_;
  Activities activities_;
  bool stopping_ = false;
  bool paused_ = false;
  bool hushed_ = false;
  size_t drawn_ = 0;  // lines
  std::thread animator_;
};

}  // namespace cctl::cli
