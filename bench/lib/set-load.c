// A closed-loop load of SETs like redis-benchmark's (-d 64 -r 100000), which can follow each pipeline with WAITAOF.
// It is written in C because it shares the cores with the servers, and a costlier generator narrows their differences.
//
//   set-load PORT CLIENTS PIPELINE MILLISECONDS WAITS(0|1)
//
// Prints how many SETs were acknowledged in time, and how many in all. The last replies do not count for a rate:
// without further writes, Redis takes up to a second to answer WAITAOF. An error reply ends it with status 1.
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { PIPELINE_MAX = 256, SET_BYTES_MAX = 128, KEYS = 100000, EVENTS_MAX = 256, SILENCE_MS_MAX = 60000 };
// The reply to WAITAOF is an array of two integers.
enum { WAITAOF_LINES = 3 };

struct client {
  int fd;
  int lines_left;
};

static int pipeline, waits;

static void fail(const char *what) {
  perror(what);
  exit(1);
}

static double now(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec + time.tv_nsec / 1e9;
}

static void ask(struct client *client) {
  static char request[(PIPELINE_MAX + 1) * SET_BYTES_MAX];
  int length = 0;
  for (int i = 0; i < pipeline; i++)
    length += sprintf(request + length, "*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$64\r\n%064d\r\n", rand() % KEYS, i);
  if (waits) length += sprintf(request + length, "*4\r\n$7\r\nWAITAOF\r\n$1\r\n1\r\n$1\r\n1\r\n$1\r\n0\r\n");
  client->lines_left = pipeline + waits * WAITAOF_LINES;
  if (write(client->fd, request, length) != length) fail("write");
}

// Reads what has arrived. Returns whether all replies of the client's pipeline are there.
static int receive(struct client *client) {
  static char reply[4096];
  int length = read(client->fd, reply, sizeof reply);
  if (length < 0) fail("read");
  if (length == 0) {
    fputs("the server closed a connection\n", stderr);
    exit(1);
  }
  for (int i = 0; i < length; i++) {
    if (reply[i] == '\n') client->lines_left--;
    // No other reply to these commands contains a minus sign.
    if (reply[i] != '-') continue;
    fprintf(stderr, "the server answered %.*s\n", length - i, reply + i);
    exit(1);
  }
  return client->lines_left == 0;
}

static void open_client(struct client *client, int port, int epoll) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
  int yes = 1;
  client->fd = socket(AF_INET, SOCK_STREAM, 0);
  if (client->fd < 0 || connect(client->fd, (struct sockaddr *)&address, sizeof address) != 0) fail("connect");
  if (setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes) != 0) fail("setsockopt");
  if (epoll_ctl(epoll, EPOLL_CTL_ADD, client->fd, &event) != 0) fail("epoll_ctl");
}

int main(int argc, char **argv) {
  if (argc != 6 || atoi(argv[2]) < 1 || atoi(argv[3]) < 1 || atoi(argv[3]) > PIPELINE_MAX) {
    fprintf(stderr, "usage: set-load PORT CLIENTS PIPELINE(1 to %d) MILLISECONDS WAITS(0|1)\n", PIPELINE_MAX);
    return 2;
  }
  int busy = atoi(argv[2]), epoll = epoll_create1(0);
  pipeline = atoi(argv[3]);
  waits = atoi(argv[5]) != 0;
  struct client *clients = calloc(busy, sizeof *clients);
  if (epoll < 0 || clients == NULL) fail("start");
  for (int i = 0; i < busy; i++) open_client(&clients[i], atoi(argv[1]), epoll);

  long in_time = 0, sets = 0;
  double ends = now() + atof(argv[4]) / 1000;
  for (int i = 0; i < busy; i++) ask(&clients[i]);
  while (busy > 0) {
    struct epoll_event events[EVENTS_MAX];
    int count = epoll_wait(epoll, events, EVENTS_MAX, SILENCE_MS_MAX);
    if (count < 0) fail("epoll_wait");
    if (count == 0) {
      fprintf(stderr, "no reply for %d ms\n", SILENCE_MS_MAX);
      return 1;
    }
    int goes_on = now() < ends;
    for (int i = 0; i < count; i++) {
      if (!receive(events[i].data.ptr)) continue;
      sets += pipeline;
      if (goes_on) ask(events[i].data.ptr);
      else busy--;
    }
    if (goes_on) in_time = sets;
  }
  printf("%ld %ld\n", in_time, sets);
  return 0;
}
