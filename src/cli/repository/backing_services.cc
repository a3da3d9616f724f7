#include "cli/repository/backing_services.h"

#include <algorithm>

#include "cli/repository/secrets_file.h"
#include "cli/terminal/escape.h"

namespace cctl::cli {
namespace {

constexpr char kPostgresKeys[] = R"(volumes: {data: /var/lib/postgresql}
ports: {main: {inside: 5432, local: true}}   # only this host can connect
env: {POSTGRES_USER: $APP, POSTGRES_DB: $APP, POSTGRES_PASSWORD: "{{secret.DB_PASSWORD}}", PGUSER: $APP}
health: {ready: {exec: [pg_isready, -h, localhost], timeout: 10s}}
)";

// Redis erases its arguments when it starts, so `ps` does not show the password.
constexpr char kRedisKeys[] = R"(volumes: {data: /data}
ports: {main: {inside: 6379, local: true}}   # only this host can connect
run: [redis-server, --appendonly, "yes", --requirepass, "{{secret.REDIS_PASSWORD | raw}}"]
env: {REDISCLI_AUTH: "{{secret.REDIS_PASSWORD}}"}
health: {ready: {exec: [redis-cli, -e, ping], timeout: 10s}}
)";

constexpr BackingService kBackingServices[] = {
    {.image = "postgres",
     .tag = "18.6-trixie",
     .link = "db",
     .variable = "DATABASE_URL",
     .scheme = "postgresql",  // SQLAlchemy rejects postgres://
     .password = "DB_PASSWORD",
     .has_accounts = true,
     .keys = kPostgresKeys,
     .backup = R"({database: postgres, schedule: "@hourly", verify: "@weekly"})"},
    {.image = "redis",
     .tag = "8.10.0-trixie",
     .link = "redis",
     .variable = "REDIS_URL",
     .scheme = "redis",
     .password = "REDIS_PASSWORD",
     .has_accounts = false,
     .keys = kRedisKeys,
     .backup = "true   # Redis stops for each backup; write false for a cache"},
};

}  // namespace

std::string BackingService::urlTemplate(const std::string& application) const {
  return fmt::format(
      "{0}://{1}:{{{{secret.{2} | "
      "urlencode}}}}@{{{{connect.{3}.host}}}}:{{{{connect.{3}.port}}}}{4}",
      scheme, has_accounts ? application : "", password, link,
      has_accounts ? "/" + application : "");
}

std::string BackingService::manifest(const std::string& application,
                                     const std::string& host) const {
  constexpr std::string_view kMark = "$APP";
  std::string own = keys;
  for (size_t at = own.find(kMark); at != std::string::npos; at = own.find(kMark, at + 1))
    own.replace(at, kMark.size(), application);
  return fmt::format("service: {}\nimage: {}\nplace: {{hosts: [{}]}}\nstateful: true\n{}{}\n",
                     nameFor(application), image, host, own, secretsFromLine(application));
}

Result<std::vector<BackingService>> backingServicesNamed(const std::vector<std::string>& names) {
  std::vector<BackingService> chosen;
  std::vector<std::string> known;
  for (const BackingService& one : kBackingServices)
    if (std::ranges::count(names, known.emplace_back(one.image)) > 0) chosen.push_back(one);
  for (const std::string& name : names)
    if (std::ranges::count(known, name) == 0)
      return fail(Code::kUsage, "--with {}: expected {}", printableLine(name),
                  fmt::join(known, " or "));
  return chosen;
}

}  // namespace cctl::cli
