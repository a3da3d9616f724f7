#include "ops/artifacts/chain_order.h"

#include <algorithm>
#include <numeric>
#include <tuple>
#include <utility>

#include "protocol/chain.h"

namespace cctl::ops {
namespace {

// Added to the patience for the first host, because passing it costs another upload, and for a hop
// that stalls. A host that returns within that time also keeps its place.
constexpr Millis kMorePatience{2'000};
constexpr uint64_t kFasterLinkFactor = 3;
constexpr Millis kLeastTimeToConnect{500};

bool mayFeed(const ChainHost& sender, const ChainHost& receiver) {
  return (!sender.is_public && !receiver.is_public) ||
         (!sender.zone.empty() && sender.zone == receiver.zone);
}

}  // namespace

uint64_t bytesPerSecond(uint64_t bytes, Millis time) {
  return bytes * 1'000 / static_cast<uint64_t>(std::max(time, Millis(1)).count());
}

uint64_t testDirectRate(uint64_t pack_size, uint64_t upload_rate,
                        const std::function<std::optional<Millis>(uint64_t)>& send) {
  constexpr uint64_t kTestUnit = 64U << 10U;
  const auto rateOf = [&](uint64_t bytes) {
    const std::optional<Millis> took = send(bytes);
    return took ? bytesPerSecond(bytes, *took) : 0;
  };
  // About a hundredth of the pack, because the test takes the link from the upload.
  const uint64_t bytes = kTestUnit * std::clamp<uint64_t>(pack_size / 100 / kTestUnit, 1, 4);
  return rateOf(bytes) > kFasterLinkFactor * upload_rate ? rateOf(4 * bytes) : 0;
}

// An upload to the sender's own host is free. After a seed, that host has sent a copy already.
std::vector<size_t> orderChain(const std::vector<ChainHost>& hosts) {
  std::vector<size_t> order;
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!hosts[i].is_public || !hosts[i].zone.empty()) order.push_back(i);
  auto found = std::ranges::find_if(order, [&](size_t i) { return hosts[i].is_seed; });
  if (found == order.end())
    found = std::ranges::find_if(order, [&](size_t i) { return hosts[i].is_sender; });
  const ChainHost* first = found == order.end() ? nullptr : &hosts[*found];
  std::ranges::stable_sort(order, {}, [&](size_t i) {
    const ChainHost& host = hosts[i];
    return std::tuple(&host != first, first != nullptr && host.zone != first->zone, host.is_public,
                      host.zone, host.is_sender, first != nullptr && host.rack != first->rack,
                      host.rack);
  });
  return order;
}

ChainDirector::ChainDirector(const std::vector<ChainHost>& hosts, uint64_t pack_size,
                             bool has_leader)
    : order_(hosts.size()), size_(pack_size), has_leader_(has_leader) {
  for (const ChainHost& host : hosts) members_.push_back({host});
  std::iota(order_.begin(), order_.end(), size_t{0});
}

std::vector<ChainMove> ChainDirector::step(Millis now, const std::vector<ChainFacts>& facts) {
  takeFacts(now, facts);
  for (const size_t index : std::vector(order_)) checkHop(index);
  for (size_t position = order_.size(); position-- > 1;) decideFallback(position);
  assignSources();
  is_done_ =
      std::ranges::all_of(order_, [&](size_t i) { return members_[i].facts.offset == size_; });
  for (size_t i = 0; is_done_ && i < members_.size(); ++i)
    if (members_[i].supply == Supply::kChain) setSupply(i, Supply::kLeft, "it does not answer");
  return std::exchange(moves_, {});
}

// Silence counts only while other hosts are heard. Otherwise the sender's own link or CPU is at
// fault.
void ChainDirector::takeFacts(Millis now, const std::vector<ChainFacts>& facts) {
  const Millis period = protocol::chainReportPeriod(now);
  patience_ = std::max(Millis(1'000), 3 * period);
  const Millis passed = now - last_report_ > period * 3 / 2 ? Millis(0) : now - now_;
  now_ = now;
  for (size_t i = 0; i < members_.size(); ++i) {
    Member& member = members_[i];
    const ChainFacts before = std::exchange(member.facts, facts[i]);
    const bool has_reported = facts[i].reports != before.reports;
    if (before.reports == 0) member.first_offset = facts[i].offset;
    if (has_reported) last_report_ = now;
    member.silent_for += passed;
    updateOrder(i, has_reported);
    if (has_reported) member.silent_for = Millis(0);
    member.has_connected |= facts[i].is_connected;
    if (facts[i].offset < size_) continue;
    has_upload_ended_ |= member.supply == Supply::kUpload;
    if (member.supply == Supply::kChain) setSupply(i, Supply::kComplete, "");
  }
  uint64_t most = 0;
  for (const Member& member : members_)
    most = std::max(most, member.facts.offset - std::min(member.first_offset, member.facts.offset));
  if (!has_upload_ended_) lead_rate_ = bytesPerSecond(most, now);
}

void ChainDirector::updateOrder(size_t index, bool has_reported) {
  Member& member = members_[index];
  const bool is_in_order = std::ranges::contains(order_, index);
  if (member.facts.is_gone || member.supply == Supply::kLeft) {
    std::erase(order_, index);
    if (member.supply == Supply::kChain) setSupply(index, Supply::kLeft, "it cannot take part");
  } else if (is_in_order && !has_reported) {
    if (member.silent_for < patience_ + (order_.front() == index ? kMorePatience : Millis(0)))
      return;
    std::erase(order_, index);
    member.source.reset();
  } else if (!is_in_order && has_reported) {
    if (member.silent_for >= patience_ + kMorePatience || member.demerit != Demerit::kNone)
      return demote(index, Demerit::kLate);
    const auto is_behind = [&](size_t other) {
      return other > index || members_[other].demerit != Demerit::kNone;
    };
    order_.insert(std::find_if(order_.begin() + (order_.empty() ? 0 : 1), order_.end(), is_behind),
                  index);
  }
}

void ChainDirector::checkHop(size_t index) {
  Member& member = members_[index];
  if (!isFetching(member) || !member.source) return;
  // If the source no longer comes right before this host, the host gets a new source anyway.
  const auto place = std::ranges::find(order_, index);
  if (place == order_.begin() || *(place - 1) != *member.source) return;
  const Member& source = members_[*member.source];
  const uint64_t offset = member.facts.offset;
  const uint64_t lag = source.facts.offset - std::min(source.facts.offset, offset);
  const bool is_current = member.facts.hop == member.hop;
  if (!is_current || lag == 0 || offset != member.progress.offset) member.progress = {now_, offset};
  if (!isConnected(member)) member.window = {now_, offset};

  if (is_current &&
      (member.facts.is_broken || now_ - member.progress.time >= patience_ + kMorePatience))
    return repairHop(index, /*is_slow=*/false);
  if (has_upload_ended_ && !member.has_connected && now_ - member.asked_at >= kLeastTimeToConnect)
    member.fallback = "it has not reached another host";
  if (source.supply == Supply::kUpload && source.demerit == Demerit::kNone && !has_upload_ended_ &&
      member.facts.direct_rate > kFasterLinkFactor * lead_rate_ && index == 1)
    return demote(*member.source, Demerit::kAtFault);
  if (now_ - member.window.time < patience_) return;
  const Mark from = std::exchange(member.window, {now_, offset});
  // A hop also breaks when its sender fills up or dies, so only failures in a row count.
  if (offset > from.offset) member.failures = 0;
  if (member.slow_hops < 2 && lag > lead_rate_ &&
      bytesPerSecond(offset - std::min(from.offset, offset), now_ - from.time) < lead_rate_ / 2)
    repairHop(index, /*is_slow=*/true);
}

void ChainDirector::repairHop(size_t index, bool is_slow) {
  Member& member = members_[index];
  const size_t from = *member.source;
  Member& source = members_[from];
  if (source.host.zone != member.host.zone && member.demerit == Demerit::kNone) {
    member.fallback =
        is_slow ? "the link from the previous zone is slow" : "it cannot reach the previous zone";
    return;
  }
  if (is_slow && ++member.slow_hops == 2) return moveToEnd(index, Demerit::kAtFault);
  if (!is_slow) member.source.reset();
  if (!is_slow && ++member.failures == 2) member.fallback = "it cannot reach other hosts";
  // If no hop works, the first host is no worse than the others, and keeps its upload.
  if (++source.bad_sends >= 2 && source.demerit != Demerit::kAtFault && isAnyConnected())
    return demote(from, Demerit::kAtFault);
  if (!member.fallback.empty()) return;
  moveToEnd(index, is_slow ? Demerit::kSlow : Demerit::kLate);
  // The last host has no other place, so it gets another source by passing its own.
  if (*(std::ranges::find(order_, index) - 1) == from && from != order_.front())
    moveToEnd(from, member.demerit);
}

void ChainDirector::moveToEnd(size_t index, Demerit demerit) {
  Demerit& own = members_[index].demerit;
  own = std::max(own, demerit);
  std::erase(order_, index);
  auto place = order_.end();
  while (place - order_.begin() > 1 && members_[*(place - 1)].demerit > own) --place;
  order_.insert(place, index);
}

// Move the host to the end, where it fetches from the chain. Its upload would feed no other
// host, and take half of the sender's link.
void ChainDirector::demote(size_t index, Demerit demerit) {
  Member& member = members_[index];
  moveToEnd(index, demerit);
  if (member.supply == Supply::kUpload && member.fallback.empty() && member.facts.offset < size_)
    member.supply = Supply::kChain;
}

// It waits until it is known whether the host feeds the next one.
void ChainDirector::decideFallback(size_t position) {
  const size_t index = order_[position];
  Member& member = members_[index];
  if (isFetching(member) && !mayFeed(members_[order_[position - 1]].host, member.host))
    member.fallback = "its address is public, and no earlier host is in its zone";
  if (member.supply != Supply::kChain || member.fallback.empty()) return;
  const Member* next = position + 1 < order_.size() ? &members_[order_[position + 1]] : nullptr;
  // A host that was only moved there can fetch from an earlier one.
  if (next != nullptr && isFetching(*next) && mayFeed(member.host, next->host) &&
      (next->demerit == Demerit::kNone || next->failures > 0)) {
    if (next->source == index && isConnected(*next))
      setSupply(index, Supply::kUpload, member.fallback);
    return;
  }
  setSupply(index, has_leader_ || isAnyConnected() ? Supply::kLeft : Supply::kUpload,
            member.fallback);
}

void ChainDirector::assignSources() {
  for (size_t position = 0; position < order_.size(); ++position) {
    const size_t index = order_[position];
    Member& member = members_[index];
    if (member.supply != Supply::kChain || member.facts.reports == 0) continue;
    if (position == 0) {
      const bool is_first = index == 0 || (index == 1 && members_[0].host.is_seed);
      setSupply(index, Supply::kUpload, is_first ? "" : "it replaces the first host");
      continue;
    }
    const size_t source = order_[position - 1];
    if (!isFetching(member) || member.source == source || members_[source].facts.reports == 0 ||
        !mayFeed(members_[source].host, member.host))
      continue;
    member.source = source;
    member.asked_at = now_;
    member.window = member.progress = {now_, member.facts.offset};
    moves_.push_back({ChainMove::Kind::kFetch, index, source, ++member.hop});
  }
}

void ChainDirector::setSupply(size_t index, Supply supply, const std::string& why) {
  using enum ChainMove::Kind;
  Member& member = members_[index];
  member.supply = supply;
  member.source.reset();
  if (supply == Supply::kLeft) std::erase(order_, index);
  const auto kind = supply == Supply::kUpload ? kUpload
                    : supply == Supply::kLeft ? kLeave
                                              : kInstall;
  moves_.push_back({kind, index, 0, ++member.hop, why});
}

bool ChainDirector::isFetching(const Member& member) const {
  return member.supply == Supply::kChain && member.fallback.empty();
}

bool ChainDirector::isConnected(const Member& member) const {
  return member.source && member.facts.hop == member.hop && member.facts.is_connected &&
         !member.facts.is_broken;
}

bool ChainDirector::isAnyConnected() const {
  return std::ranges::any_of(members_, [this](const Member& one) { return isConnected(one); });
}

}  // namespace cctl::ops
