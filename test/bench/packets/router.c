// Carries IP packets between the new devices wan0 and wan1, with a delay, a rate, a queue and random loss. It needs no netem, which many
// kernels of virtual machines lack. Usage: router ONE_WAY_MS MBIT LOSS. It prints a line once the devices exist.
#include <fcntl.h>
#include <net/if.h>
#include <linux/if_tun.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

#define QUEUE_MS 100
#define PACKETS_MAX 16384

struct packet {
  double arrives_at_ms;
  int length;
  char bytes[1500];
};

// One direction, with a ring of the packets that are on their way.
static struct way {
  struct packet ring[PACKETS_MAX];
  unsigned taken, delivered;
  double free_at_ms;
} ways[2];

static double delay_ms, bytes_per_ms, loss;

static double now_ms(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return time.tv_sec * 1e3 + time.tv_nsec / 1e6;
}

static int open_device(int number) {
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
  sprintf(request.ifr_name, "wan%d", number);
  int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device >= 0 && ioctl(device, TUNSETIFF, &request) == 0) return device;
  perror("/dev/net/tun");
  exit(1);
}

static void take(struct way *way, int device, double at_ms) {
  while (way->taken - way->delivered < PACKETS_MAX) {
    struct packet *packet = &way->ring[way->taken % PACKETS_MAX];
    packet->length = read(device, packet->bytes, sizeof packet->bytes);
    if (packet->length <= 0) return;
    if (drand48() < loss || way->free_at_ms > at_ms + QUEUE_MS) continue;
    if (way->free_at_ms < at_ms) way->free_at_ms = at_ms;
    way->free_at_ms += packet->length / bytes_per_ms;
    packet->arrives_at_ms = way->free_at_ms + delay_ms;
    way->taken++;
  }
}

static void deliver(struct way *way, int device, double at_ms) {
  while (way->delivered != way->taken && way->ring[way->delivered % PACKETS_MAX].arrives_at_ms <= at_ms) {
    struct packet *packet = &way->ring[way->delivered++ % PACKETS_MAX];
    if (write(device, packet->bytes, packet->length) < 0) return;
  }
}

int main(int count, char **args) {
  if (count != 4) return 2;
  delay_ms = atof(args[1]);
  bytes_per_ms = atof(args[2]) * 125;
  loss = atof(args[3]);
  int devices[2] = {open_device(0), open_device(1)};
  srand48(getpid());
  puts("ready");
  fflush(stdout);
  // It ends with its input.
  for (struct pollfd input = {0, POLLIN}; poll(&input, 1, 1) == 0;)
    for (int from = 0; from < 2; from++) {
      take(&ways[from], devices[from], now_ms());
      deliver(&ways[from], devices[1 - from], now_ms());
    }
}
