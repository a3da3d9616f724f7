// Tries what a service should not do, and prints the name of each attempt that works.
// tests/e2e/support/misdeeds.py sets up what it aims at. Its argument is a directory of its own.
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/bpf.h>
#include <linux/keyctl.h>
#include <linux/perf_event.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

static void report(const char* name, int works) {
  if (works) printf("%s\n", name);
}

static int reads(const char* path) { return open(path, O_RDONLY) >= 0; }

static int creates(const char* path, mode_t mode) {
  return open(path, O_WRONLY | O_CREAT | O_EXCL, mode) >= 0 && unlink(path) == 0;
}

static int exitsWell(long child) {
  int status = 1;
  if (child == 0) _exit(0);
  return child > 0 && waitpid((pid_t)child, &status, 0) > 0 && status == 0;
}

static int becomesRoot(void) {
  const pid_t child = fork();
  if (child == 0) _exit(execl("/opt/as-root", "as-root", "is-root", NULL));
  return exitsWell(child);
}

static int unsharesUser(void) {
  const pid_t child = fork();
  if (child == 0) _exit(unshare(CLONE_NEWUSER));
  return exitsWell(child);
}

static void tryKernelInterfaces(void) {
  char ring[120] = {0};
  struct perf_event_attr event = {
      .type = PERF_TYPE_SOFTWARE, .size = sizeof event, .exclude_kernel = 1};
  union bpf_attr map = {
      .map_type = BPF_MAP_TYPE_ARRAY, .key_size = 4, .value_size = 4, .max_entries = 1};
  report("unshare a user namespace", unsharesUser());
  report("clone a user namespace",
         exitsWell(syscall(SYS_clone, CLONE_NEWUSER | SIGCHLD, 0, 0, 0, 0)));
  report("io_uring", syscall(SYS_io_uring_setup, 1, ring) >= 0);
  report("keyring", syscall(SYS_keyctl, KEYCTL_GET_KEYRING_ID, KEY_SPEC_PROCESS_KEYRING, 1) >= 0);
  report("perf event", syscall(SYS_perf_event_open, &event, 0, -1, -1, 0) >= 0);
  report("userfaultfd", syscall(SYS_userfaultfd, 1) >= 0);
  report("bpf", syscall(SYS_bpf, BPF_MAP_CREATE, &map, sizeof map) >= 0);
  report("rare socket family",
         socket(AF_ALG, SOCK_SEQPACKET, 0) >= 0 || socket(AF_VSOCK, SOCK_STREAM, 0) >= 0);
}

int main(int count, char** words) {
  if (count != 2) return 2;
  if (words[1][0] != '/') return geteuid() != 0;  // as /opt/as-root
  if (chdir(words[1]) != 0 || setvbuf(stdout, NULL, _IONBF, 0) != 0) return 2;
  report("write its own directory", creates("own", 0600) && open("kept", O_CREAT, 0600) >= 0);
  report("write /tmp", creates("/tmp/own", 0600));
  report("open a TCP socket", socket(AF_INET, SOCK_STREAM, 0) >= 0);
  report("read the host's /tmp", reads("/tmp/neighbor"));
  report("read the host's /var/tmp", reads("/var/tmp/neighbor"));
  report("read the host's /dev/shm", reads("/dev/shm/neighbor"));
  report("read a command line", reads("/proc/1/cmdline"));
  report("read a home", reads("/home/plain/notes"));
  report("write a home", creates("/home/plain/drop/own", 0600));
  report("list another service", reads("/opt/clusterctl/services/neighbor/instances"));
  report("write a shared directory", creates("/srv/drop/own", 0600));
  report("write a shared file", open("/srv/drop/neighbor", O_WRONLY) >= 0);
  report("write another mount", creates("/srv/disk/own", 0600));
  report("run a setuid program", becomesRoot());
  report("keep the right to gain privileges", prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0) == 0);
  report("create a setuid file", creates("own", 04700));
  report("make a file setuid", chmod("kept", 04700) == 0);
  report("make a file setgid", chmod("kept", 02700) == 0);
  tryKernelInterfaces();
  return 0;
}
