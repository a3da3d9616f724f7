// The published address of its host, as a generation knows it.
#pragma once

#include "protocol/generation_spec.h"

namespace cctl::protocol {

// The value that {{host.address}} had in its rendering; empty if that is not known.
std::string renderedAddress(const GenerationSpec& spec);

}  // namespace cctl::protocol
