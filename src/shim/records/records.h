// What a host remembers of the past: the points of the charts, and the clients of services.
#pragma once

#include "shim/os/event_loop.h"
#include "shim/records/series_store.h"
#include "shim/records/use_log.h"

namespace cctl::shim {

class Records {
 public:
  // `loop` must outlive it.
  Records(const std::string& root, EventLoop& loop);

  void addUse(const std::string& service, const char* kind, std::string client, uint64_t count);
  // `sample` adds the uses that are in progress. It is called once a minute, and before a query.
  void onSample(std::function<void()> sample) { samplers_.push_back(std::move(sample)); }
  void sample();
  // Before the process ends.
  void finish();

  SeriesStore& series() { return series_; }
  const UseLog& uses() const { return uses_; }

 private:
  void tick();

  EventLoop& loop_;
  SeriesStore series_;
  UseLog uses_;
  std::vector<std::function<void()>> samplers_;
  uint64_t ticks_ = 0;
  Timer timer_;
};

}  // namespace cctl::shim
