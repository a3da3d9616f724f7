// The readers of Compose projects, .env files and images, fed with mutated ones.
//   fuzz_import TARGET [SECONDS [SEED]]
#include "../unit/model/compose_machine.h"
#include "model/compose/convert.h"
#include "model/compose/read_project.h"
#include "model/core/image_layout.h"
#include "runner.h"

namespace cctl::compose {
namespace {

using fuzz::Mutator;
using fuzz::require;

constexpr char kEnvFile[] =
    "# note\nexport PASSWORD='s3 cret'\nURL=\"pg://me:${PASSWORD}@db\\n\"\nTAG: "
    "${NONE:-1}\nSHELL_SET\n";
constexpr char kConfigFile[] =
    "proxy_pass http://db:${TAG}000;\npassword = \"s3 cret\" {{x}}\ntoken: abcdef\n";
constexpr char kProject[] = R"(services:
  web: &web
    image: r.test/web:$TAG
    command: run --password "$PASSWORD" $URL
    env_file: .env
    ports: ["127.0.0.1:80-81:80-81/tcp"]
    volumes: ["./app.conf:/app.conf:ro", "data:/data", /cache]
    depends_on: {task: {condition: service_completed_successfully}}
  task: {<<: *web, depends_on: [db], environment: [A=$URL, TAG]}
  db: {build: ., healthcheck: {test: ping db, interval: 1m5s}, secrets: [s], mem_limit: 1.5g}
  copy: {extends: db, deploy: {replicas: 2}, networks: {default: {aliases: [other]}}}
volumes: {data: }
secrets: {s: {environment: PASSWORD}}
)";

// Returns whether the project was valid.
bool importWith(Texts files) {
  files.insert({{"compose.yaml", kProject}, {".env", kEnvFile}, {"app.conf", kConfigFile}});
  const MemoryMachine memory(files);
  const Result<Project> project = readProject({}, memory.get());
  if (!project) return false;
  for (const auto& [path, text] : convertProject(*project, {"c", "h"}, memory.get()).files) {
    require(isAtOrBelow(joinPath("/i", path), "/i"), "a file stays in the inventory");
    require(!text.contains('\0'), "no mark of an origin is written");
  }
  return true;
}

fuzz::Target composeFile() {
  require(importWith({}), "the sample is valid");
  return {{kProject},
          [](const std::string& input, Mutator&) { importWith({{"compose.yaml", input}}); }};
}

fuzz::Target mountedConfig() {
  return {{kConfigFile}, [](const std::string& input, Mutator&) {
            require(importWith({{"app.conf", input}}), "any file can be mounted");
          }};
}

fuzz::Target envFile() {
  return {{kEnvFile, "A=1\\n2\nB=${A:+$A}$$\n"}, [](const std::string& input, Mutator&) {
            std::ignore = parseSopsDotenv(input);
            std::ignore = parseDotenv(input, shellVariable);
            importWith({{".env", input}});
          }};
}

fuzz::Target imageTable() {
  using Kind = ImageEntry::Kind;
  const std::string sample =
      encodeImageTable({{},
                        {.path = "bin"},
                        {.kind = Kind::kFile, .path = "bin/a", .capabilities = "\1\2"},
                        {.kind = Kind::kFile, .path = "bin/b", .target = "bin/a"},
                        {.kind = Kind::kSymlink, .path = "lib", .target = "/bin"}});
  require(parseImageTable(sample).has_value(), "the sample is valid");
  return {{sample}, [](const std::string& input, Mutator&) {
            const auto entries = parseImageTable(input);
            if (!entries) return;
            for (const ImageEntry& entry : *entries) {
              const ImageEntry* parent = findImageEntry(*entries, imageParentOf(entry.path));
              require(parent != nullptr && parent->kind == Kind::kDirectory &&
                          isAtOrBelow(joinPath("/i", entry.path), "/i"),
                      "no path leaves the image");
            }
            const auto again = parseImageTable(encodeImageTable(*entries));
            require(again && *again == *entries, "a table survives its encoding");
          }};
}

fuzz::Target imageConfig() {
  return {
      {R"({"Entrypoint":["a"],"Env":["A=1"],"WorkingDir":"w","StopSignal":"SIGINT","Volumes":{"/v/":{}},)"
       R"("ExposedPorts":{"80/tcp":{}},"Healthcheck":{"Test":["CMD-SHELL","b"],"Interval":1000000000,"Retries":3}})"},
      [](const std::string& input, Mutator&) {
        if (const auto config = parseImageConfig(input))
          require(config->check_periods.startTimeout() <= std::chrono::hours(24),
                  "a start has at most a day");
      }};
}

}  // namespace
}  // namespace cctl::compose

int main(int argc, char** argv) {
  namespace compose = cctl::compose;
  return cctl::fuzz::runFuzzer({{"compose", compose::composeFile},
                                {"mounted-config", compose::mountedConfig},
                                {"dotenv", compose::envFile},
                                {"image-table", compose::imageTable},
                                {"image-config", compose::imageConfig}},
                               argc, argv);
}
