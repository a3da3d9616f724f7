#include "ops/ingress/ingress_record.h"

#include <algorithm>

#include "base/stored_format.h"
#include "model/core/address_host.h"
#include "protocol/define.h"

namespace cctl {

CCTL_DESCRIBE(HttpRoute) {
  v("host", m.host), v("path", m.path), v("service", m.service), v("port", m.port);
  v.maybe("cert_secret", m.cert_secret), v.maybe("key_secret", m.key_secret);
  v.maybe("sticky", m.sticky), v.maybe("h2c", m.h2c), v.maybe("timeout", m.timeout);
  v.maybe("redirect_to", m.redirect_to), v.maybe("auth_secret", m.auth_secret);
  v.maybe("page", m.page), v.maybe("master", m.master);
}

namespace ops {

CCTL_DESCRIBE(StoredCertificate) {
  v("secret", m.secret), v("not_before", m.not_before), v("not_after", m.not_after);
}
CCTL_DESCRIBE(CertificateOrder) {
  v.maybe("url", m.url), v.maybe("key", m.key), v.maybe("failures", m.failures);
  v.maybe("error", m.error), v.maybe("since", m.since), v.maybe("retry_at", m.retry_at);
  v.maybe("allowed_at", m.allowed_at);
}
CCTL_DESCRIBE(IssuedCertificate) {
  v.maybe("current", m.current), v.maybe("directory", m.directory), v.maybe("order", m.order);
}
CCTL_DESCRIBE(IngressRecord) {
  v("specs", m.specs), v("routes", m.routes), v("trusted_proxies", m.trusted_proxies);
  v("directory", m.directory), v("account", m.account), v("thumbprint", m.thumbprint);
  v("issued", m.issued), v("provided", m.provided), v("keepers", m.keepers);
  v("faults", m.faults), v("unread", m.unread), v.maybe("passing", m.passing);
  v.maybe("health_path", m.health_path), v.maybe("proxy_protocol", m.proxy_protocol);
  v.maybe("plain", m.plain), v.maybe("stopped", m.stopped), v.maybe("guards", m.guards);
  v.maybe("texts", m.texts), v.maybe("http2", m.http2), v.maybe("has_auto_http2", m.has_auto_http2);
}

namespace {

constexpr char kIngressKey[] = "ingress";
constexpr int kIngressFormat = 4;
constexpr int kMostIngressEdits = 20;

JsonText encodeIngressRecord(const IngressRecord& record) {
  protocol::FieldWriter writer;
  writer("format", kIngressFormat);
  describe(writer, record);
  return {dumpJson(Json::parse(writer.take()))};
}

Result<IngressRecord> decodeIngressRecord(const JsonText& value) {
  if (value.isNull()) return IngressRecord();
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kIngressFormat, "register ingress"));
  Result<IngressRecord> record = protocol::decodeFields<IngressRecord>(json);
  if (!record) return fail(Code::kCorrupt, "register ingress: {}", record.error().message);
  return record;
}

}  // namespace

Result<IngressRecord> readIngressRecord(registry::Registers& registers) {
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(kIngressKey));
  return decodeIngressRecord(stored.value);
}

Result<IngressRecord> editIngressRecord(registry::Registers& registers,
                                        const std::function<Result<void>(IngressRecord&)>& edit) {
  CCTL_TRY(protocol::RegisterValue stored, registers.read(kIngressKey));
  for (int attempt = 0; attempt < kMostIngressEdits; ++attempt) {
    CCTL_TRY(const IngressRecord before, decodeIngressRecord(stored.value));
    IngressRecord after = before;
    CCTL_CHECK(edit(after));
    if (after == before) return after;
    const JsonText value = after == IngressRecord() ? JsonText() : encodeIngressRecord(after);
    CCTL_TRY(const auto reply, registers.write(kIngressKey, stored.revision, value));
    if (reply.swapped) return after;
    stored = reply.current;
  }
  return fail(Code::kConflict, "register ingress keeps changing; run 'clusterctl sync'");
}

}  // namespace ops
}  // namespace cctl
