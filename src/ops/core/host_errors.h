// What a command that several hosts failed ends as.
#pragma once

#include <map>
#include <string>

#include "model/core/names.h"

namespace cctl::ops {

// Hosts → the error that kept them out.
using HostErrors = std::map<HostName, Error>;

// kCancelled when one of these, at least one, was; else the code that all have; else kFailed, since
// not all of them are merely out of reach.
Code codeOf(const HostErrors& errors);

// Of hosts that were to be connected to: those that gave no answer, or have no shim, count as out
// of reach.
HostErrors countAsAway(HostErrors errors);

// Errors name their host first; for where it stands before them already.
std::string withoutHost(const HostName& host, std::string text);

// "HOST: WHY" for one host. For several, their names, and then a line for each.
std::string hostErrorsText(const HostErrors& errors);

}  // namespace cctl::ops
