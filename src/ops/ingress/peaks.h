// Recognizes a peak: a service gets far more requests than usual, and cannot keep up. Pure.
#pragma once

#include "protocol/traffic.h"

namespace cctl::ops {

// `traffic` is that of one service, with its history and its servers. Empty if there is no peak.
std::string describePeak(const protocol::TrafficReply& traffic);

}  // namespace cctl::ops
