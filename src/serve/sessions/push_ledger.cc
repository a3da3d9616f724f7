#include "serve/sessions/push_ledger.h"

#include <algorithm>

namespace cctl::serve {
namespace {

using PatchSteps = std::vector<OfferedEndpoints::Step>;

// Small enough not to delay the heartbeats that share the session. The last list may exceed it.
constexpr size_t kBatchBytes = 256U << 10;
constexpr size_t kMostPatchSteps = 32;

size_t bytesFrom(const PatchSteps& steps, size_t first) {
  size_t bytes = 0;
  for (size_t i = first; i < steps.size(); ++i) bytes += steps[i].patch.size();
  return bytes;
}

PatchSteps stepsTo(const ops::EncodedEndpoints& list, const OfferedEndpoints& before) {
  PatchSteps steps = before.steps;
  steps.push_back({before.list.whole().revision, list.patchFrom(before.list)});
  while (!steps.empty() &&
         (steps.size() > kMostPatchSteps || !list.isWorthPatching(bytesFrom(steps, 0))))
    steps.erase(steps.begin());
  return steps;
}

}  // namespace

protocol::NamesPatchRequest PushBatch::patchRequest() const {
  protocol::NamesPatchRequest request;
  for (const Item& item : items) {
    std::vector<std::string> patches;
    for (size_t i = item.first_step; i < item.offered->steps.size(); ++i)
      patches.push_back(item.offered->steps[i].patch);
    request.services.push_back(item.offered->list.patched(std::move(patches)));
  }
  return request;
}

protocol::NamesPushRequest PushBatch::wholeRequest() const {
  protocol::NamesPushRequest request;
  for (const Item& item : items) request.services.push_back(item.offered->list.whole());
  return request;
}

size_t PushLedger::positionOf(const std::string& service) {
  const auto [position, is_new] = positions_.try_emplace(service, offered_.size());
  if (is_new) offered_.emplace_back();
  return position->second;
}

uint64_t PushLedger::revisionAt(size_t position) const {
  return offered_[position] ? offered_[position]->list.whole().revision : 0;
}

uint64_t PushLedger::revisionOf(const std::string& service) const {
  const auto found = positions_.find(service);
  return found == positions_.end() ? 0 : revisionAt(found->second);
}

uint64_t PushLedger::highestOnHosts(const std::string& service) const {
  const auto position = positions_.find(service);
  if (position == positions_.end()) return 0;
  uint64_t highest = 0;
  for (const auto& [host, receiver] : receivers_)
    if (position->second < receiver.has.size())
      highest = std::max(highest, receiver.has[position->second]);
  return highest;
}

void PushLedger::offer(ops::EncodedEndpoints list) {
  const size_t position = positionOf(list.whole().service);
  if (list.whole().revision <= revisionAt(position)) return;
  PatchSteps steps = offered_[position] ? stepsTo(list, *offered_[position]) : PatchSteps();
  offered_[position] =
      std::make_shared<const OfferedEndpoints>(OfferedEndpoints{std::move(list), std::move(steps)});
  ++offers_;
}

std::vector<ServiceName> PushLedger::noteRevisions(const HostName& host,
                                                   const std::map<std::string, uint64_t>& revisions,
                                                   bool is_complete) {
  std::vector<ServiceName> ahead;
  Receiver& receiver = receivers_[host];
  if (is_complete) {
    receiver.has.clear();
    receiver.checked = 0;
  }
  for (const auto& [service, revision] : revisions) {
    const size_t position = positionOf(service);
    receiver.has.resize(offered_.size());
    receiver.has[position] = std::max(receiver.has[position], revision);
    if (revision > revisionAt(position)) ahead.emplace_back(service);
  }
  return ahead;
}

Delivery PushLedger::deliveryTo(const HostName& host,
                                const std::map<std::string, uint64_t>& revisions) const {
  const auto found = receivers_.find(host);
  if (found == receivers_.end() || found->second.has_failed) return Delivery::kFailed;
  const std::vector<uint64_t>& has = found->second.has;
  for (const auto& [service, revision] : revisions) {
    const auto position = positions_.find(service);
    const bool is_known = position != positions_.end() && position->second < has.size();
    if ((is_known ? has[position->second] : 0) < revision) return Delivery::kPending;
  }
  return Delivery::kDone;
}

std::vector<HostName> PushLedger::hostsToCheck() const {
  std::vector<HostName> hosts;
  for (const auto& [host, receiver] : receivers_)
    if (!receiver.is_busy && receiver.checked != offers_) hosts.push_back(host);
  return hosts;
}

PushBatch PushLedger::takeBatch(const HostName& host) {
  PushBatch batch;
  const auto found = receivers_.find(host);
  if (found == receivers_.end() || found->second.is_busy) return batch;
  Receiver& receiver = found->second;
  receiver.has.resize(offered_.size());
  std::optional<size_t> first_left;
  size_t bytes = 0;
  for (size_t turn = 0; turn < offered_.size(); ++turn) {
    const size_t i = (receiver.next + turn) % offered_.size();
    if (revisionAt(i) <= receiver.has[i]) continue;
    const PatchSteps& steps = offered_[i]->steps;
    const auto step = std::find_if(steps.begin(), steps.end(),
                                   [&](const auto& one) { return one.from == receiver.has[i]; });
    const bool is_patch = step != steps.end();
    if (batch.items.empty()) batch.is_patch = is_patch;
    if (is_patch != batch.is_patch || bytes >= kBatchBytes) {
      first_left = first_left.value_or(i);
      continue;
    }
    const auto first_step = static_cast<size_t>(step - steps.begin());
    batch.items.push_back({i, offered_[i], first_step});
    bytes +=
        is_patch ? bytesFrom(steps, first_step) : offered_[i]->list.whole().endpoints.text.size();
  }
  receiver.next = first_left.value_or(0);
  receiver.is_busy = !batch.items.empty();
  if (batch.items.empty()) receiver.checked = offers_;
  return batch;
}

void PushLedger::noteReply(const HostName& host, const PushBatch& batch,
                           const std::optional<std::vector<std::string>>& mismatched) {
  Receiver& receiver = receivers_[host];
  receiver.is_busy = false;
  receiver.has_failed = !mismatched;
  receiver.has.resize(offered_.size());
  for (const PushBatch::Item& item : batch.items) {
    const protocol::NamedService& sent = item.offered->list.whole();
    const bool is_taken = mismatched && std::find(mismatched->begin(), mismatched->end(),
                                                  sent.service) == mismatched->end();
    uint64_t& has = receiver.has[item.position];
    if (has < sent.revision) has = is_taken ? sent.revision : 0;
  }
}

}  // namespace cctl::serve
