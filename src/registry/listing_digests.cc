#include "registry/listing_digests.h"

#include <fmt/format.h>

#include <cstdint>
#include <set>
#include <utility>

namespace cctl::registry {
namespace {

// FNV-1a. Both sides must compute the same, which std::hash does not promise.
uint64_t hashOfKey(const std::string& key) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char byte : key) hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001b3;
  return hash;
}

// The finalizer of SplitMix64.
uint64_t mixBits(uint64_t bits) {
  bits = (bits ^ (bits >> 30)) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ (bits >> 27)) * 0x94d049bb133111eb;
  return bits ^ (bits >> 31);
}

size_t bucketOf(const protocol::ListedKey& listed, size_t buckets) {
  return mixBits(hashOfKey(listed.key)) % buckets;
}

size_t bucketsFor(const ListedKeys& known) {
  size_t buckets = 0;
  while (buckets * buckets < known.size()) ++buckets;
  return buckets;
}

// Each ballot has 128 random bits, so two listings share a digest with a chance of 2^-64.
std::vector<std::string> digestsByBucket(const ListedKeys& keys, size_t buckets) {
  std::vector<uint64_t> sums(buckets);
  for (const protocol::ListedKey& listed : keys) {
    const protocol::Ballot& ballot = listed.accepted;
    if (ballot.isNone()) continue;
    uint64_t hash = hashOfKey(listed.key);
    for (const uint64_t part : {ballot.counter, ballot.attempt.high, ballot.attempt.low})
      hash = mixBits(hash + part);
    sums[bucketOf(listed, buckets)] += hash;
  }
  std::vector<std::string> digests;
  digests.reserve(buckets);
  for (const uint64_t sum : sums) digests.push_back(fmt::format("{:x}", sum));
  return digests;
}

}  // namespace

std::vector<std::string> digestsOfListing(const ListedKeys& known) {
  return digestsByBucket(known, bucketsFor(known));
}

protocol::AcceptorReply compareListing(ListedKeys own, const std::vector<std::string>& digests) {
  const std::vector<std::string> own_digests = digestsByBucket(own, digests.size());
  protocol::AcceptorReply reply;
  reply.compared = true;
  for (size_t bucket = 0; bucket < digests.size(); ++bucket)
    if (own_digests[bucket] != digests[bucket]) reply.differing.push_back(bucket);
  for (protocol::ListedKey& listed : own)
    if (const size_t bucket = bucketOf(listed, digests.size());
        own_digests[bucket] != digests[bucket])
      reply.keys.push_back(std::move(listed));
  return reply;
}

ListedKeys completeListing(const ListedKeys& known, const protocol::AcceptorReply& reply) {
  ListedKeys keys = reply.keys;
  if (!reply.compared) return keys;
  const std::set<uint64_t> differing(reply.differing.begin(), reply.differing.end());
  const size_t buckets = bucketsFor(known);
  for (const protocol::ListedKey& listed : known)
    if (!differing.contains(bucketOf(listed, buckets))) keys.push_back(listed);
  return keys;
}

}  // namespace cctl::registry
