// The keys for shared files: `data_of`, `backup.database`, and `start-first` with `stateful`.
#include <doctest/doctest.h>

#include "model/parse/file_source.h"
#include "model/parse/load.h"

namespace cctl {
namespace {

Result<Inventory> albumBeside(const std::string& other) {
  return loadInventoryOrError(
      MemoryFiles({{"i/cluster.yaml", R"(
cluster: c
hosts: {h1: {}, h2: {}}
backups: {repository: /b, env: {RESTIC_PASSWORD_FILE: /p}})"},
                   {"i/services/album.yaml", R"(
service: album
image: true
place: {hosts: [h1]}
user: auto
stateful: true
volumes: {storage: /storage}
data_of: web
backup: true
processes:
  jobs: {run: [jobs]}
  web: {upgrade: {order: start-first}})"},
                   {"i/services/other.yaml", "service: other\nimage: true\n" + other}}),
      "i");
}

TEST_CASE("guests: only the owner keeps and saves the files, and all have its account") {
  const Inventory inventory = albumBeside("data_of: album-web\nvolumes: {storage: /files}").value();
  const Manifest& web = *inventory.service("album-web").value();
  CHECK(inventory.processesOf(ServiceName("album")).front() == web.service);
  CHECK((web.overlaps() && web.backup && !web.isGuest()));
  for (const char* name : {"album-jobs", "other"}) {
    const Manifest& guest = *inventory.service(name).value();
    CHECK(guest.data_of == web.service);
    CHECK((!guest.stateful && !guest.backup && guest.user == "auto"));
    CHECK(inventory.accountOwnerOf(guest).str() == "album");
  }
}

TEST_CASE("guests: a manifest that cannot work is refused") {
  const std::string volume = "volumes: {storage: /files}\n";
  const std::string guest = volume + "data_of: album-web\n";
  const std::string server = volume + "stateful: true\nplace: {hosts: [h1]}\n";
  const std::map<std::string, std::string> refusals{
      {volume + "data_of: album", "has several processes"},
      {volume + "data_of: album-jobs", "has no data of its own"},
      {volume + "data_of: nobody", "there is no service"},
      {"data_of: album-web\nvolumes: {typo: /files}", "has no volume"},
      {guest + "stateful: true", "no files of its own"},
      {guest + "backup: true", "no files of its own"},
      {guest + "failover: {after: 5s}", "stays with its data"},
      {guest + "place: {hosts: [h2]}", "runs on none of the hosts"},
      {server + "backup: {database: sqlite}", "needs only `live: true`"},
      {server + "backup: {database: postgres, dump: [a], load: [b]}", "takes the place of"},
      {server + "backup: {database: mariadb}\nupgrade: {order: start-first}", "a database server"},
      {server + "backup: {omit: [a/*]}", "is a pattern"},
      {server + "backup: {omit: [../x]}", "not a path below"}};
  for (const auto& one : refusals) {
    const Result<Inventory> loaded = albumBeside(one.first);
    REQUIRE_MESSAGE(!loaded, one.first);
    CHECK_MESSAGE(loaded.error().message.contains(one.second), loaded.error().message);
  }
}

}  // namespace
}  // namespace cctl
