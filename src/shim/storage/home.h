// Keeps the home of an instance that has an account of its own.
//
// The home belongs to the data, but initdb and `git clone` need an empty data directory, and Kafka
// one without foreign entries. So the home starts beside the data. Once it has a file, whatever
// inspects or copies the data first moves it in, as `.home`, and leaves a link in its place.
#pragma once

#include <string>

#include "protocol/generation_spec.h"
#include "shim/os/users.h"

namespace cctl::shim {

// Creates the home, or the link to it. The program reports it if that has failed.
void makeHome(const std::string& root, const protocol::GenerationSpec& spec, const User& user);

// Does nothing if the home is empty, or has moved already.
void moveHomeIntoData(const std::string& root, const protocol::InstanceRef& ref);

// For an instance that leaves the host. What its home has stays with the data.
void removeHome(const std::string& root, const protocol::InstanceRef& ref);

}  // namespace cctl::shim
