// Which protocols and certificates the public ports offer. Pure.
#pragma once

#include <set>
#include <string>

#include "protocol/ingress.h"

namespace cctl::shim {

std::set<std::string> hostsWithH2c(const protocol::IngressTable& table);

// Whether a client of an h2c route can get the certificate of this host name.
bool certificateNeedsHttp2(const protocol::IngressTable& table, const std::string& host);

// The first lines of the public frontend.
std::string publicBinds(const protocol::IngressTable& table,
                        const protocol::IngressListener& listener);

}  // namespace cctl::shim
