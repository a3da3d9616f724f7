#include "model/parse/secret_collection.h"

#include <doctest/doctest.h>

namespace cctl {
namespace {

Result<SecretValues> parsedCollection(std::string_view text) {
  return parseSecretCollection(text, SecretFormat::kGuessed, [](const std::string& name) {
    return name == "OUTER" ? std::optional<std::string>("outer") : std::nullopt;
  });
}

TEST_CASE("secret collections: the forms of a .env file, and JSON") {
  const std::pair<const char*, const char*> forms[] = {
      {"A=plain", "plain"},
      {"\xef\xbb\xbf# comment\r\n\r\n export A = two words \r\n", "two words"},
      {"A: colon", "colon"},
      {"A=x # comment", "x"},
      {"A=x#y==", "x#y=="},
      {"A=\"x # y\" # comment", "x # y"},
      {R"(A='$B \n it\'s')", R"($B \n it's)"},
      {R"(A="\t\"\\n\$B\q")", "\t\"\\n$B\\q"},
      {"A='one\ntwo'\nB=1", "one\ntwo"},
      {R"(A=a\tb)", R"(a\tb)"},
      {"B=b\nA=$B-${B}-$$B-$1-$", "b-b-$B-$1-$"},
      {"E=\nA=${N:-${OUTER}}${E-x}${E:-y}${OUTER:+z}${N+n}", "outeryz"},
      {"OUTER\nA=$OUTER\nA=outer", "outer"},
      {R"( {"A": "$json", "B": {"nested": 1}})", "$json"}};
  for (const auto& form : forms) {
    CAPTURE(form.first);
    CHECK(parsedCollection(form.first).value_or(SecretValues())["A"] == form.second);
  }
}

TEST_CASE("secret collections: an ambiguous line is refused by its number, without its text") {
  for (const char* line :
       {"A=pa$hunter2", "A=\"hunter2", "A='x' hunter2", "hunter2", "hunter2 x=1", "Z=hunter2",
        "A=${hunter2", "A=${hunter2/x}", "A= #hunter2", "A=${N:?hunter2}", "=hunter2"}) {
    CAPTURE(line);
    const auto values = parsedCollection(fmt::format("Z='1\n2'\n{}\n", line));
    REQUIRE_FALSE(values);
    CHECK(values.error().message.starts_with("line 3: "));
    CHECK(!values.error().message.contains("hunter2"));
  }
  CHECK_FALSE(parsedCollection("OUTER=other\nA=$OUTER"));
  CHECK(!parsedCollection(R"({"A": hunter2})").error().message.contains("hunter"));
}

TEST_CASE("secret collections: what sops prints arrives unchanged") {
  const SecretValues expected{
      {"A", "pa$$w0rd #x"}, {"B", "one\ntwo\n"}, {"C", "'q' "}, {"D", "0010"}};
  CHECK(parseSecretCollection("#c\nA=pa$$w0rd #x\nB=one\\ntwo\\n\nC='q' \nD=0010\n",
                              SecretFormat::kSopsDotenv, {}) == expected);
  CHECK(parseSecretCollection(
            "A: 'pa$$w0rd #x'\nB: |\n  one\n  two\nC: \"'q' \"\nD: 0010\nn:\n  E: x\n",
            SecretFormat::kYaml, {}) == expected);
}

TEST_CASE("secret collections: no format repeats the text in an error") {
  for (const auto format : {SecretFormat::kSopsDotenv, SecretFormat::kYaml, SecretFormat::kJson})
    for (const char* text : {"hunter2", "A: *hunter2", "A: !hunter2 x", "A=hunter2\nA=other"}) {
      const auto values = parseSecretCollection(text, format, {});
      REQUIRE_FALSE(values);
      CHECK(!values.error().message.contains("hunter2"));
    }
}

TEST_CASE("secret collections: a guess is doubted only where it changes the value") {
  SecretSource source{.kind = SecretSource::Kind::kCommand};
  const auto rival = [&](const char* text) {
    return std::string(
        rivalSecretFormat(source, text, "A", parsedCollection(text).value().at("A")));
  };
  for (const char* text : {"A=pa$$w", "A=x #y", "A=x\\ny", "A='x'"})
    CHECK(rival(text) == "sops-dotenv");
  for (const char* text : {"A: pa$$w", "staging:\n  A: x"}) CHECK(rival(text) == "yaml");
  for (const char* text : {"A=x\nB=$$", "A: x", "export A=$$", R"({"A": "$$"})"})
    CHECK(rival(text).empty());
  source.kind = SecretSource::Kind::kFile;
  CHECK(rival("A='x'").empty());
  CHECK(rival("A=pa$$w") == "sops-dotenv");
  source.format = SecretFormat::kDotenv;
  CHECK(rival("A=pa$$w").empty());
}

}  // namespace
}  // namespace cctl
