// Lets an acceptor send only the part of a listing that the proposer does not know.
//
// The keys are spread over buckets, and each bucket has a digest of its keys and their accepted
// ballots. The proposer sends its digests. The acceptor lists the buckets whose digest differs, and
// the proposer fills in the others. A key with only a promise is in no digest.
#pragma once

#include <string>
#include <vector>

#include "protocol/acceptor.h"

namespace cctl::registry {

using ListedKeys = std::vector<protocol::ListedKey>;

// For a request. It has as many buckets as keys in each, which keeps both messages short.
std::vector<std::string> digestsOfListing(const ListedKeys& known);

// For the acceptor, whose listing is `own`.
protocol::AcceptorReply compareListing(ListedKeys own, const std::vector<std::string>& digests);

// The acceptor's listing, from its reply to the digests of `known`.
ListedKeys completeListing(const ListedKeys& known, const protocol::AcceptorReply& reply);

}  // namespace cctl::registry
