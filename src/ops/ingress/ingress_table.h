// The table that the proxies get for a record. Pure.
#pragma once

#include "ops/ingress/ingress_record.h"
#include "protocol/ingress.h"

namespace cctl::ops {

// Keys of IngressRecord::texts.
std::string usersKey(const HttpRoute& route);
std::string pageKey(const HttpRoute& route);

protocol::IngressTable ingressTableOf(const IngressRecord& record);

}  // namespace cctl::ops
