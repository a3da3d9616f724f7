// A real etcd cluster on loopback, for as long as the object lives.
#pragma once

#include <fcntl.h>
#include <fmt/ranges.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <random>
#include <string>
#include <vector>

#include "base/subprocess.h"
#include "base/temp_dir.h"

namespace cctl::test {

class EtcdServer {
 public:
  static bool isInstalled() {
    const auto done = runSubprocess({{"etcd", "--version"}, ""}, Deadline::in(Millis(120'000)));
    return done && done->exit_status == 0;
  }

  // A random loopback address keeps concurrent tests apart.
  explicit EtcdServer(size_t members) : directory_(TempDir::create("clusterctl-etcd").value()) {
    std::random_device random;
    address_ = fmt::format("127.{}.{}.{}", 1 + random() % 250, random() % 250, 1 + random() % 250);
    std::vector<std::string> peers;
    for (size_t i = 0; i < members; ++i) {
      endpoints_.push_back(fmt::format("http://{}:{}", address_, 12370 + i));
      peers.push_back(fmt::format("m{}={}", i, peerUrl(i)));
    }
    for (size_t i = 0; i < members; ++i) start(i, fmt::format("{}", fmt::join(peers, ",")));
  }
  EtcdServer(const EtcdServer&) = delete;
  EtcdServer& operator=(const EtcdServer&) = delete;
  ~EtcdServer() {
    for (size_t i = 0; i < pids_.size(); ++i) kill(i);
  }

  const std::vector<std::string>& endpoints() const { return endpoints_; }

  void kill(size_t member) {
    const pid_t pid = std::exchange(pids_[member], 0);
    if (pid <= 0) return;
    ::kill(pid, SIGKILL);
    ::waitpid(pid, nullptr, 0);
  }

 private:
  std::string peerUrl(size_t member) const {
    return fmt::format("http://{}:{}", address_, 12380 + member);
  }

  void start(size_t member, const std::string& peers) {
    std::vector<std::string> words = {"etcd",
                                      fmt::format("--name=m{}", member),
                                      fmt::format("--data-dir={}/m{}", directory_.path(), member),
                                      "--listen-client-urls=" + endpoints_[member],
                                      "--advertise-client-urls=" + endpoints_[member],
                                      "--listen-peer-urls=" + peerUrl(member),
                                      "--initial-advertise-peer-urls=" + peerUrl(member),
                                      "--initial-cluster=" + peers};
    std::vector<char*> argv(words.size() + 1);
    for (size_t i = 0; i < words.size(); ++i) argv[i] = words[i].data();
    const pid_t pid = ::fork();
    if (pid == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      const int null = ::open("/dev/null", O_RDWR);
      for (int fd = 0; fd < 3; ++fd) ::dup2(null, fd);
      ::execvp(argv[0], argv.data());
      ::_exit(127);
    }
    pids_.push_back(pid);
  }

  TempDir directory_;
  std::string address_;
  std::vector<std::string> endpoints_;
  std::vector<pid_t> pids_;
};

}  // namespace cctl::test
