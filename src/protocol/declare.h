// Declares the codec of a message that has its own header. define.h has the definitions.
#pragma once

#include "protocol/messages.h"

#define CCTL_DECLARE_REQUEST(Type)                \
  template <>                                     \
  const char* opOf<Type>();                       \
  template <>                                     \
  RequestEffect effectOf<Type>();                 \
  template <>                                     \
  std::string encodeRequest(const Type& request); \
  template <>                                     \
  Result<Type> decode(const Json& json)

#define CCTL_DECLARE_REPLY(Type)              \
  template <>                                 \
  std::string encodeReply(const Type& reply); \
  template <>                                 \
  Result<Type> decodeReply(std::string_view payload)
