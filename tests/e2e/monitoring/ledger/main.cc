// Usage: ledger LOG_DIR PLUGIN. The files `crash` and `hang` in its directory tell it how to fail.
#include <dlfcn.h>
#include <glog/logging.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <string>

void closeBooks();

static volatile std::sig_atomic_t is_stopping = 0;

int main(int /*argc*/, char** argv) {
  FLAGS_log_dir = argv[1];
  FLAGS_logbufsecs = 0;
  google::InitGoogleLogging(argv[0]);
  google::InstallFailureSignalHandler();
  std::signal(SIGTERM, [](int) { is_stopping = 1; });
  const std::string hung = "hung." + std::to_string(::getpid());
  LOG(INFO) << "opened the books as " << ::getpid();
  for (; is_stopping == 0; ::usleep(20'000)) {
    if (::unlink("crash") == 0)
      reinterpret_cast<void (*)(int*)>(::dlsym(::dlopen(argv[2], RTLD_NOW), "auditEntry"))(nullptr);
    if (::rename("hang", hung.c_str()) == 0) closeBooks();
  }
}
