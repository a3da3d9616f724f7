#include "serve/core/job_queue.h"

#include <doctest/doctest.h>

#include <future>
#include <stdexcept>

namespace cctl::serve {
namespace {

TEST_CASE("jobs: a blocked key delays no other, and its waiting jobs coalesce into the newest") {
  JobQueue queue(4);
  std::promise<void> started;
  std::promise<void> release;
  std::promise<void> other_ran;
  std::promise<int> repeated;
  queue.post("a", Millis(0), [&] {
    started.set_value();
    release.get_future().wait();
  });
  started.get_future().wait();
  queue.post("a", Millis(0), [&] { repeated.set_value(1); });
  queue.post("a", Millis(3'600'000), [&] { repeated.set_value(2); });
  queue.post("b", Millis(1), [&] { other_ran.set_value(); });
  other_ran.get_future().wait();
  std::future<int> result = repeated.get_future();
  CHECK(result.wait_for(Millis(0)) == std::future_status::timeout);
  release.set_value();
  CHECK(result.get() == 2);
  queue.stop();
}

TEST_CASE("jobs: one that throws is logged, and the next one runs") {
  std::string logged;
  std::promise<void> ran;
  JobQueue queue({1, nullptr, [&](const std::string& line) { logged = line; }});
  queue.post("a", Millis(0), [] { throw std::runtime_error("broken"); });
  queue.post("b", Millis(1), [&] { ran.set_value(); });
  ran.get_future().wait();
  CHECK(logged == "internal error in the job 'a': broken");
}

TEST_CASE("jobs: a stopped queue releases the jobs that it does not run") {
  const auto held = std::make_shared<int>();
  JobQueue queue(1);
  queue.post("late", Millis(3'600'000), [held] { ++*held; });
  queue.stop();
  queue.post("after", Millis(0), [held] { ++*held; });
  CHECK(held.use_count() == 1);
  CHECK(*held == 0);
}

}  // namespace
}  // namespace cctl::serve
