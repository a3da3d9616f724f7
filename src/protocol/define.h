// Defines the codecs that declare.h declares. Included by .cc files only.
#pragma once

#include "protocol/codec.h"
#include "protocol/declare.h"

namespace cctl::protocol {

template <typename T>
Result<T> decodeReplyFields(std::string_view payload) {
  CCTL_TRY(const Json json, parseJson(payload));
  if (json.contains("error")) CCTL_CHECK(decodeReply<Empty>(payload));
  return decodeFields<T>(json);
}

}  // namespace cctl::protocol

// Starts the field list of a message `m` for a visitor `v` (codec.h).
#define CCTL_DESCRIBE(Type)                               \
  template <typename V, typename M>                       \
    requires std::is_same_v<std::remove_const_t<M>, Type> \
  static void describe([[maybe_unused]] V& v, [[maybe_unused]] M& m)

// `effect` is a RequestEffect, such as kNewWork.
#define CCTL_DEFINE_OP(Type, name, effect) \
  template <>                              \
  const char* opOf<Type>() {               \
    return name;                           \
  }                                        \
  template <>                              \
  RequestEffect effectOf<Type>() {         \
    return RequestEffect::effect;          \
  }

#define CCTL_DEFINE_REQUEST(Type, name, effect)    \
  CCTL_DEFINE_OP(Type, name, effect)               \
  template <>                                      \
  std::string encodeRequest(const Type& request) { \
    FieldWriter writer;                            \
    writer("op", std::string(name));               \
    describe(writer, request);                     \
    return writer.take();                          \
  }                                                \
  template <>                                      \
  Result<Type> decode(const Json& json) {          \
    return decodeFields<Type>(json);               \
  }

#define CCTL_DEFINE_REPLY(Type)                        \
  template <>                                          \
  std::string encodeReply(const Type& reply) {         \
    return encodeFields(reply);                        \
  }                                                    \
  template <>                                          \
  Result<Type> decodeReply(std::string_view payload) { \
    return decodeReplyFields<Type>(payload);           \
  }
