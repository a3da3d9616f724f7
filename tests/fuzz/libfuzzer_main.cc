// Runs a target under libFuzzer: PROGRAM TARGET [-OPTION...]. The corpus is kept in corpus-TARGET.
#include "runner.h"

namespace cctl::fuzz {

const Targets& allTargets();

namespace {
Target chosen;
std::string corpus_directory;
}  // namespace

extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  const auto found = *argc < 2 ? allTargets().end() : allTargets().find((*argv)[1]);
  if (found == allTargets().end()) std::exit(reportUsage(allTargets(), **argv, "[-OPTION...]"));
  chosen = found->second();
  corpus_directory = "corpus-" + found->first;
  require(makeDirs(corpus_directory).has_value(), "the corpus has a directory");
  for (size_t i = 0; i < chosen.corpus.size(); ++i)
    require(
        replaceFile(fmt::format("{}/seed{}", corpus_directory, i), chosen.corpus[i]).has_value(),
        "the corpus is written");
  (*argv)[1] = corpus_directory.data();
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const char* data, size_t size) {
  const std::string input(data, size);
  Mutator random(std::hash<std::string>()(input));
  chosen.run(input, random);
  return 0;
}

}  // namespace cctl::fuzz
