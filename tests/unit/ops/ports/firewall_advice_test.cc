#include "ops/ports/firewall_advice.h"

#include <doctest/doctest.h>

namespace cctl::ops::firewall_advice_test {
namespace {

void advises(const char* listing, int port, const char* text) {
  const std::string advice = adviseOnFirewall(listing, port);
  CHECK_MESSAGE(advice.contains(text), port, ": ", advice);
}

TEST_CASE("firewall advice: ufw is the cause only if no rule allows the port") {
  const char* listing = R"(
ufw
Default: deny (incoming), allow (outgoing), disabled (routed)
80,443/tcp (Nginx Full)    ALLOW IN    Anywhere
8000:8100/tcp              ALLOW IN    Anywhere
53/udp                     ALLOW IN    Anywhere
5432                       ALLOW IN    10.0.0.0/8
25                         DENY IN     Anywhere
)";
  for (const int port : {80, 443, 8080}) CHECK(adviseOnFirewall(listing, port).empty());
  advises(listing, 53, "ufw allow 53/tcp");
  advises(listing, 5432, "ufw allow 5432/tcp");
  advises(listing, 25, "delete it");
}

TEST_CASE("firewall advice: firewalld has services and ports") {
  const char* listing = "\nfirewalld\npublic\n  services: https ssh\n  ports: 80/udp 90-99/tcp\n";
  for (const int port : {443, 95}) CHECK(adviseOnFirewall(listing, port).empty());
  advises(listing, 80, "--add-port=80/tcp");
}

TEST_CASE("firewall advice: a packet must pass every input chain of nftables") {
  const char* listing =
      "nftables\ntable inet own {\n\tchain in {\n"
      "\t\ttype filter hook input priority filter; policy drop;\n"
      "\t\ttcp dport { 22, 80 } counter packets 443 bytes 9 accept\n\t}\n}\n"
      "table ip filter {\n\tchain INPUT {\n"
      "\t\ttype filter hook input priority filter; policy accept;\n"
      "\t\ttcp dport 80 drop\n\t}\n}\n";
  CHECK(adviseOnFirewall(listing, 22).empty());
  advises(listing, 443, "nft insert rule inet own in tcp dport 443 accept");
  advises(listing, 80, "iptables -I INPUT -p tcp --dport 80");
  CHECK(adviseOnFirewall("", 80).empty());
}

}  // namespace
}  // namespace cctl::ops::firewall_advice_test
