#include "shim/supervise/ordered_stop.h"

#include "shim/decide/host_shutdown.h"

namespace cctl::shim {

OrderedStop::OrderedStop(EventLoop& loop, Generations& generations, on::Stop request,
                         std::function<void()> done)
    : loop_(loop),
      generations_(generations),
      request_(std::move(request)),
      done_(std::move(done)),
      order_lasts_(loop.after(kStopInOrderWithin, [this] { advance(); })) {
  advance();
}

void OrderedStop::advance() {
  advance_.reset();
  RunningServices running;
  std::vector<GenerationId> left;
  for (const Generation* one : generations_.all()) {
    if (ended_.contains(one->id())) continue;
    left.push_back(one->id());
    running[one->spec().service].merge(servicesInNeeds(one->spec().needs));
  }
  if (left.empty()) {
    order_lasts_.reset();
    return done_();
  }
  const std::set<std::string> next = nextToStop(running);
  for (const GenerationId& id : left) {
    Generation* generation = generations_.find(id);  // an earlier stop may have removed it
    if (generation == nullptr) continue;
    const bool waits =
        generation->hasProcess() && order_lasts_.pending() && !next.contains(id.ref.service);
    if (waits || !asked_.insert(id).second) continue;
    generation->stop(request_, [this, id](const act::AnswerStops&) {
      ended_.insert(id);
      advance_ = loop_.after(Millis(0), [this] { advance(); });
    });
  }
}

}  // namespace cctl::shim
