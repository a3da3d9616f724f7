// Decides which host of a chain fetches from which, and repairs the chain while it runs. Pure.
//
// Each host fetches from the one before it. The first gets an upload, unless it has the pack. A
// host that would hold up the others is moved to the end, and every fetch resumes at its offset.
//
// | Observation                                     | Repair                               |
// | ----------------------------------------------- | ------------------------------------ |
// | A host is full, or has no listener              | It leaves.                           |
// | It misses three reports, and at least a second  | It is passed until it reports again. |
// | A hop breaks, stalls or is slow                 | The receiver moves to the end.       |
// | The same sender's next hop is bad too           | The sender moves to the end.         |
// | A hop between zones is bad                      | The receiver falls back.             |
// | A host's connections fail twice in a row        | It falls back.                       |
// | It has not connected when the first upload ends | It falls back.                       |
// | The first host receives slowly                  | It moves to the end.                 |
//
// A host that falls back gets an upload if it feeds others. Otherwise it leaves, and gets the
// release after the chain, so that it does not take the sender's link from the rest.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"

namespace cctl::ops {

struct ChainHost {
  std::string zone{};
  std::string rack{};
  bool is_public = false;  // its address
  bool is_seed = false;    // it has the release, and may still have the pack
  bool is_sender = false;  // the command runs on it
};

// Indexes of `hosts`, so that one copy enters each zone and rack. A public address counts as
// reachable only within a labeled zone, so a public host without a zone is missing.
std::vector<size_t> orderChain(const std::vector<ChainHost>& hosts);

// What the command has heard from one host.
struct ChainFacts {
  bool is_gone = false;
  uint64_t reports = 0;  // how many have come; the next four fields are from the last one
  uint64_t offset = 0;
  int hop = 0;
  bool is_connected = false;
  bool is_broken = false;
  uint64_t direct_rate = 0;  // of a test from the sender to it, in bytes per second; 0: untested
};

// Measures ChainFacts::direct_rate with `send`, which returns how long so many bytes took. A shaped
// link passes a short burst at full speed, so a rate far above the upload's gets a longer test.
// 0 if the first test shows no such rate.
uint64_t testDirectRate(uint64_t pack_size, uint64_t upload_rate,
                        const std::function<std::optional<Millis>(uint64_t)>& send);

uint64_t bytesPerSecond(uint64_t bytes, Millis time);

struct ChainMove {
  enum class Kind {
    kFetch,    // from `source`; it ends an upload to the host
    kUpload,   // the sender supplies the rest
    kInstall,  // the host has fetched the whole pack
    kLeave,
  };
  Kind kind = Kind::kFetch;
  size_t host = 0;
  size_t source = 0;
  int hop = 0;        // for the facts about this fetch
  std::string why{};  // the host has fallen back or left; empty for the first upload
};

class ChainDirector {
 public:
  // `hosts` are in the order of orderChain(). With `has_leader`, a host that leaves gets the
  // leader's copy, which spares the sender's link.
  ChainDirector(const std::vector<ChainHost>& hosts, uint64_t pack_size, bool has_leader);

  // Call it several times a second. `now` counts from the chain's start.
  std::vector<ChainMove> step(Millis now, const std::vector<ChainFacts>& facts);
  // Whether every host has the pack, or has left.
  bool isDone() const { return is_done_; }

 private:
  enum class Supply { kChain, kUpload, kComplete, kLeft };
  // The end of the chain is sorted by this, so that the worst hosts feed nobody.
  enum class Demerit { kNone, kLate, kSlow, kAtFault };
  struct Mark {
    Millis time{0};
    uint64_t offset = 0;
  };
  struct Member {
    ChainHost host;
    ChainFacts facts{};
    Supply supply = Supply::kChain;
    Demerit demerit = Demerit::kNone;
    uint64_t first_offset = 0;
    Millis silent_for{0};
    std::optional<size_t> source{};
    int hop = 0;
    Millis asked_at{0};  // for this hop
    bool has_connected = false;
    Mark window{};    // the start of the time over which its rate is measured
    Mark progress{};  // when it last got bytes, or had none to get
    int failures = 0;
    int slow_hops = 0;
    int bad_sends = 0;
    std::string fallback{};  // why it stops fetching; empty: it goes on
  };

  void takeFacts(Millis now, const std::vector<ChainFacts>& facts);
  void updateOrder(size_t index, bool has_reported);
  void checkHop(size_t index);
  void repairHop(size_t index, bool is_slow);
  void moveToEnd(size_t index, Demerit demerit);
  void demote(size_t index, Demerit demerit);
  void decideFallback(size_t position);
  void assignSources();
  void setSupply(size_t index, Supply supply, const std::string& why);

  bool isFetching(const Member& member) const;
  bool isConnected(const Member& member) const;
  bool isAnyConnected() const;

  std::vector<Member> members_;
  std::vector<size_t> order_;  // without the hosts that are silent or have left
  uint64_t size_;
  bool has_leader_;
  Millis now_{0};
  Millis patience_{0};  // for a silent host, and the time over which a hop's rate is measured
  Millis last_report_{0};
  uint64_t lead_rate_ = 0;  // the best average of any host, in bytes per second
  bool has_upload_ended_ = false;
  bool is_done_ = false;
  std::vector<ChainMove> moves_;
};

}  // namespace cctl::ops
