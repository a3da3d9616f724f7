// The server and the clients of the connect benchmark.
//
//   load serve                         listens on $PORT
//   load r|c|b IP PORT COUNT SECONDS   keeps COUNT connections busy; prints the units done
//   load p IP PORT 1 SECONDS           opens a connection every 10 ms; prints the slowest, in
//                                      microseconds, and the number of failures
//   load h IP PORT COUNT 0             holds COUNT connections until standard input ends
//
// A request has 64 bytes. Its first byte asks for an echo (r), for an echo and the end of the
// connection (c), or for an endless stream (b).
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { kRequest = 64, kEvents = 64 };

static char buffer[256 << 10];
static struct sockaddr_in address = {.sin_family = AF_INET};
static int epoll;

static void require(int ok, const char* what) {
  if (ok) return;
  perror(what);
  exit(1);
}

static long long microseconds(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

static int tcpSocket(int flags) {
  const int fd = socket(AF_INET, SOCK_STREAM | flags, 0);
  const int on = 1;
  require(fd >= 0 && setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0, "socket");
  return fd;
}

static void watch(int operation, int fd, unsigned events) {
  struct epoll_event event = {events, {.fd = fd}};
  require(epoll_ctl(epoll, operation, fd, &event) == 0, "epoll_ctl");
}

static void answer(int fd, unsigned events) {
  if (events & EPOLLOUT) {
    if (send(fd, buffer, sizeof buffer, MSG_NOSIGNAL) < 0 && errno != EAGAIN) close(fd);
    return;
  }
  const ssize_t got = recv(fd, buffer, kRequest, 0);
  if (got > 0 && buffer[0] == 'b')
    watch(EPOLL_CTL_MOD, fd, EPOLLOUT);
  else if (got <= 0 || send(fd, buffer, got, MSG_NOSIGNAL) != got || buffer[0] == 'c')
    close(fd);
}

static void serve(void) {
  const int listener = tcpSocket(SOCK_NONBLOCK);
  address.sin_port = htons(atoi(getenv("PORT")));
  require(bind(listener, &address, sizeof address) == 0 && listen(listener, 4096) == 0, "listen");
  watch(EPOLL_CTL_ADD, listener, EPOLLIN);
  for (struct epoll_event events[kEvents];;)
    for (int i = epoll_wait(epoll, events, kEvents, -1); i-- > 0;) {
      if (events[i].data.fd != listener) {
        answer(events[i].data.fd, events[i].events);
        continue;
      }
      for (int fd; (fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK)) >= 0;)
        watch(EPOLL_CTL_ADD, fd, EPOLLIN);
    }
}

static int ask(int fd, char kind) {
  const char request[kRequest] = {kind};
  return send(fd, request, kRequest, MSG_NOSIGNAL) == kRequest;
}

// A connection with its first request sent, or -1.
static int dial(char kind) {
  const int fd = tcpSocket(0);
  if (connect(fd, &address, sizeof address) == 0 && ask(fd, kind)) return fd;
  close(fd);
  return -1;
}

static void keepBusy(char kind, int count, long long end) {
  long long done = 0;
  for (int i = 0; i < count; ++i) watch(EPOLL_CTL_ADD, dial(kind), EPOLLIN);
  for (struct epoll_event events[kEvents]; microseconds() < end;)
    for (int i = epoll_wait(epoll, events, kEvents, 100); i-- > 0;) {
      const int fd = events[i].data.fd;
      const ssize_t got = recv(fd, buffer, sizeof buffer, 0);
      require(got > 0 || (got == 0 && kind == 'c'), "recv");
      done += kind == 'b' ? got : got / kRequest;
      if (kind == 'r') require(ask(fd, kind), "send");
      if (got > 0) continue;
      close(fd);
      watch(EPOLL_CTL_ADD, dial(kind), EPOLLIN);
    }
  printf("%lld\n", done);
}

static void pace(long long end) {
  long long slowest = 0;
  int failures = 0;
  for (long long began; (began = microseconds()) < end; usleep(10000)) {
    const int fd = dial('c');
    failures += fd < 0 || recv(fd, buffer, kRequest, MSG_WAITALL) != kRequest;
    const long long took = microseconds() - began;
    if (took > slowest) slowest = took;
    close(fd);
  }
  printf("%lld %d\n", slowest, failures);
}

static void hold(int count) {
  for (int i = 0; i < count; ++i)
    require(recv(dial('r'), buffer, kRequest, MSG_WAITALL) == kRequest, "hold");
  puts("held");
  fflush(stdout);
  getchar();
}

int main(int argc, char** argv) {
  struct rlimit files;
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  epoll = epoll_create1(0);
  if (argc == 2) serve();
  require(argc == 6 && inet_pton(AF_INET, argv[2], &address.sin_addr) == 1, "usage");
  address.sin_port = htons(atoi(argv[3]));
  const long long end = microseconds() + (long long)(atof(argv[5]) * 1e6);
  if (argv[1][0] == 'p')
    pace(end);
  else if (argv[1][0] == 'h')
    hold(atoi(argv[4]));
  else
    keepBusy(argv[1][0], atoi(argv[4]), end);
  return 0;
}
