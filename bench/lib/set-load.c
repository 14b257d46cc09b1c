// A load of SETs like redis-benchmark's (-d 64 -r 100000), which can follow each pipeline with WAITAOF.
// It is written in C because it shares the cores with the servers, and a costlier generator narrows their differences.
//
//   set-load PORT CLIENTS PIPELINE MILLISECONDS WAITS(0|1)
//
// Prints how many SETs were acknowledged in time, how many in all, and the milliseconds until the last. Without further
// writes, Redis takes up to a second to answer WAITAOF, so a rate with it counts only the first number. An error reply
// ends it with status 1.
//
// With a PIPELINE of 0 it floods: the clients read all replies, but wait for none, and send as fast as TCP lets them.
// It then prints the SETs that were acknowledged in time, those of the slowest client, the error replies, and the
// connections that the server closed.
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <time.h>
#include <unistd.h>

enum { PIPELINE_MAX = 256, SET_BYTES_MAX = 128, KEYS = 100000, EVENTS_MAX = 256, SILENCE_MS_MAX = 60000 };
// The reply to WAITAOF is an array of two integers.
enum { WAITAOF_LINES = 3 };
// Send buffers of all flooding clients together. Real clients have machines of their own. Here, larger buffers would
// exhaust the kernel's memory for TCP, and it would drop the packets between the servers too.
enum { FLOOD_BUFFER_BYTES = 128 << 20, FLOOD_SEND_BYTES_MAX = 64 << 10, FLOOD_POLL_MS = 100 };

struct client {
  int fd;
  int lines_left;
  // In a flood: the place of its next byte among the requests, and its acknowledged SETs.
  long offset, sets;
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

static int write_set(char *to, int value) {
  return sprintf(to, "*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$64\r\n%064d\r\n", rand() % KEYS, value);
}

static void ask(struct client *client) {
  static char request[(PIPELINE_MAX + 1) * SET_BYTES_MAX];
  int length = 0;
  for (int i = 0; i < pipeline; i++) length += write_set(request + length, i);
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

// Counts the replies that have arrived in a flood. Returns whether the connection is still open.
static int count_replies(struct client *client, long *errors) {
  static char reply[65536];
  int length = recv(client->fd, reply, sizeof reply, MSG_DONTWAIT);
  // Each reply is one line. lines_left is 1 inside a line, and 0 before its first byte.
  for (int i = 0; i < length; i++) {
    if (client->lines_left == 0 && reply[i] == '+') client->sets++;
    if (client->lines_left == 0 && reply[i] == '-' && (*errors)++ == 0)
      fprintf(stderr, "the server answered %.*s\n", length - i < SET_BYTES_MAX ? length - i : SET_BYTES_MAX, reply + i);
    client->lines_left = reply[i] != '\n';
  }
  return length > 0 || (length < 0 && errno == EAGAIN);
}

// Sends the next of the requests, which repeat. Returns whether the connection is still open.
static int send_more(struct client *client, const char *requests, long length) {
  long left = length - client->offset;
  long sent = send(client->fd, requests + client->offset, left < FLOOD_SEND_BYTES_MAX ? left : FLOOD_SEND_BYTES_MAX,
                   MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent > 0) client->offset = (client->offset + sent) % length;
  return sent >= 0 || errno == EAGAIN;
}

static void flood(struct client *clients, int count, int epoll, double ends) {
  static char requests[KEYS * SET_BYTES_MAX];
  long length = 0, errors = 0, closed = 0;
  for (int i = 0; i < KEYS; i++) length += write_set(requests + length, i);
  int buffer_bytes = FLOOD_BUFFER_BYTES / count;
  for (int i = 0; i < count; i++) {
    struct epoll_event event = {.events = EPOLLIN | EPOLLOUT, .data.ptr = &clients[i]};
    clients[i].offset = rand() % KEYS * (length / KEYS);
    if (setsockopt(clients[i].fd, SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof buffer_bytes) != 0) fail("setsockopt");
    if (epoll_ctl(epoll, EPOLL_CTL_MOD, clients[i].fd, &event) != 0) fail("epoll_ctl");
  }
  while (now() < ends) {
    struct epoll_event events[EVENTS_MAX];
    int ready = epoll_wait(epoll, events, EVENTS_MAX, FLOOD_POLL_MS);
    if (ready < 0) fail("epoll_wait");
    for (int i = 0; i < ready; i++) {
      struct client *client = events[i].data.ptr;
      int is_open = events[i].events == EPOLLOUT || count_replies(client, &errors);
      if (is_open && (!(events[i].events & EPOLLOUT) || send_more(client, requests, length))) continue;
      close(client->fd);
      closed++;
    }
  }
  long sets = 0, slowest = clients[0].sets;
  for (int i = 0; i < count; i++) {
    sets += clients[i].sets;
    if (clients[i].sets < slowest) slowest = clients[i].sets;
  }
  printf("%ld %ld %ld %ld\n", sets, slowest, errors, closed);
}

int main(int argc, char **argv) {
  if (argc != 6 || atoi(argv[2]) < 1 || atoi(argv[3]) < 0 || atoi(argv[3]) > PIPELINE_MAX) {
    fprintf(stderr, "usage: set-load PORT CLIENTS PIPELINE(0 to %d) MILLISECONDS WAITS(0|1)\n", PIPELINE_MAX);
    return 2;
  }
  int busy = atoi(argv[2]), epoll = epoll_create1(0);
  pipeline = atoi(argv[3]);
  waits = atoi(argv[5]) != 0;
  struct client *clients = calloc(busy, sizeof *clients);
  if (epoll < 0 || clients == NULL) fail("start");
  for (int i = 0; i < busy; i++) open_client(&clients[i], atoi(argv[1]), epoll);

  long in_time = 0, sets = 0;
  double began = now(), ends = began + atof(argv[4]) / 1000;
  if (pipeline == 0) {
    flood(clients, busy, epoll, ends);
    return 0;
  }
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
  printf("%ld %ld %.1f\n", in_time, sets, (now() - began) * 1000);
  return 0;
}
