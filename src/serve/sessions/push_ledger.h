// Tracks the revisions of endpoints that each host has, and decides what to send it next.
#pragma once

#include <memory>

#include "ops/effects/encoded_endpoints.h"

namespace cctl::serve {

// The newest endpoints of a service, and the patches that lead to them.
struct OfferedEndpoints {
  struct Step {
    uint64_t from = 0;  // revision
    std::string patch;
  };
  ops::EncodedEndpoints list;
  std::vector<Step> steps;  // oldest first
};

// One request to one host: either patches or whole lists.
struct PushBatch {
  struct Item {
    size_t position = 0;  // of the service in the ledger
    std::shared_ptr<const OfferedEndpoints> offered;
    size_t first_step = 0;
  };
  std::vector<Item> items;
  bool is_patch = false;

  protocol::NamesPatchRequest patchRequest() const;
  protocol::NamesPushRequest wholeRequest() const;
};

enum class Delivery { kDone, kPending, kFailed };

// Not thread-safe.
class PushLedger {
 public:
  uint64_t revisionOf(const std::string& service) const;  // 0: never offered
  uint64_t highestOnHosts(const std::string& service) const;
  // Does nothing for a revision that is not newer than the last one.
  void offer(ops::EncodedEndpoints list);
  // Records a host's report. Returns the services of which it has a revision that was not offered.
  std::vector<ServiceName> noteRevisions(const HostName& host,
                                         const std::map<std::string, uint64_t>& revisions,
                                         bool is_complete);

  // Whether the host has at least these revisions, and has not refused its last push.
  Delivery deliveryTo(const HostName& host, const std::map<std::string, uint64_t>& revisions) const;

  // The hosts that may lack something and have no request under way.
  std::vector<HostName> hostsToCheck() const;
  // Empty if there is nothing to send. Otherwise the host gets no other batch until noteReply().
  PushBatch takeBatch(const HostName& host);
  // `mismatched` names the services whose patches did not apply; nullopt: the request failed. The
  // host then gets the whole lists of those services, or of the entire batch.
  void noteReply(const HostName& host, const PushBatch& batch,
                 const std::optional<std::vector<std::string>>& mismatched);

 private:
  struct Receiver {
    std::vector<uint64_t> has;  // by position in `offered_`
    uint64_t checked = 0;       // the value of `offers_` at which it lacked nothing
    size_t next = 0;            // where the next batch starts, so that no service starves
    bool is_busy = false;
    bool has_failed = false;
  };

  size_t positionOf(const std::string& service);
  uint64_t revisionAt(size_t position) const;

  std::map<std::string, size_t> positions_;
  std::vector<std::shared_ptr<const OfferedEndpoints>> offered_;  // null until it is offered
  uint64_t offers_ = 1;
  std::map<HostName, Receiver> receivers_;
};

}  // namespace cctl::serve
