// SPDX-License-Identifier: MIT
/*
 * wanlink.c - emulates a long-distance link between two network namespaces, without netem.
 *
 * It creates the TUN device wan0 in each namespace, whose statistics count the bytes. TCP segments
 * stay coalesced, up to 64 KiB, so a gigabit takes few system calls. A loss drops such a burst.
 */
#include "base/base.h"
#include "base/boottime.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

enum { PACKET_BYTES_MAX = 68 << 10, FLIGHT_BYTES_MAX = 256 << 20, BATCH = 64 };
#define BACKLOG_NS (CFS_NSEC_PER_SEC / 4) /* the bottleneck's buffer */

static const char usage[] =
	"Usage: wanlink [--rtt MS] [--loss PERCENT] [--rate MBITS] NETNS NETNS\n"
	"SIGUSR1 partitions the link, and SIGUSR2 restores it.\n";

struct settings {
	double rtt_ms, loss_percent, mbits;
};

struct packet {
	struct packet *next;
	uint64_t due_ns;
	size_t len;
	char bytes[];
};

struct direction {
	int from, to;
	struct packet *head, *tail;
	size_t flight_bytes;
	uint64_t busy_until_ns;
};

static volatile sig_atomic_t partitioned;

static void switch_link(int number)
{
	partitioned = number == SIGUSR1;
}

static int open_device(const char *namespace_path)
{
	struct ifreq request = { .ifr_name = "wan0",
				 .ifr_flags = IFF_TUN | IFF_NO_PI | IFF_VNET_HDR };
	int fd = open(namespace_path, O_RDONLY | O_CLOEXEC);

	if (fd < 0 || setns(fd, CLONE_NEWNET))
		err(1, "%s", namespace_path);
	close(fd);
	fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
	if (fd < 0 || ioctl(fd, TUNSETIFF, &request) ||
	    ioctl(fd, TUNSETOFFLOAD, TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6))
		err(1, "cannot create wan0 in %s", namespace_path);
	return fd;
}

static void enqueue(struct direction *d, const struct settings *link, const char *bytes, size_t len)
{
	const uint64_t now_ns = cfs_boot_ns();
	struct packet *packet;

	if (partitioned || drand48() * 100 < link->loss_percent ||
	    d->busy_until_ns > now_ns + BACKLOG_NS || d->flight_bytes > FLIGHT_BYTES_MAX)
		return;
	packet = malloc(sizeof(*packet) + len);
	if (!packet)
		err(1, "cannot queue a packet");
	if (d->busy_until_ns < now_ns)
		d->busy_until_ns = now_ns;
	if (link->mbits > 0)
		d->busy_until_ns += (uint64_t)((double)len * 8e3 / link->mbits);
	*packet = (struct packet){ .due_ns = d->busy_until_ns + (uint64_t)(link->rtt_ms * 1e6 / 2),
				   .len = len };
	memcpy(packet->bytes, bytes, len);
	*(d->head ? &d->tail->next : &d->head) = packet;
	d->tail = packet;
	d->flight_bytes += len;
}

static void receive(struct direction *d, const struct settings *link)
{
	static char bytes[PACKET_BYTES_MAX];

	for (int i = 0; i < BATCH; i++) {
		const ssize_t len = read(d->from, bytes, sizeof(bytes));

		if (len < 0 && errno == EAGAIN)
			return;
		if (len < 0)
			err(1, "cannot read from wan0");
		enqueue(d, link, bytes, (size_t)len);
	}
}

/* Returns the milliseconds until the next packet is due, or @timeout_ms if that is less. */
static int deliver(struct direction *d, int timeout_ms)
{
	const uint64_t now_ns = cfs_boot_ns();
	int due_ms;

	while (d->head && d->head->due_ns <= now_ns) {
		struct packet *packet = d->head;

		/* EIO: the device is down. */
		if (!partitioned && write(d->to, packet->bytes, packet->len) < 0 && errno != EIO)
			warn("dropped a packet");
		d->head = packet->next;
		d->flight_bytes -= packet->len;
		free(packet);
	}
	due_ms = d->head ? (int)((d->head->due_ns - now_ns) / 1000000) + 1 : timeout_ms;
	return due_ms < timeout_ms ? due_ms : timeout_ms;
}

static _Noreturn void forward(int first, int second, const struct settings *link)
{
	struct direction both[] = { { .from = first, .to = second },
				    { .from = second, .to = first } };
	struct pollfd fds[] = { { .fd = first, .events = POLLIN },
				{ .fd = second, .events = POLLIN } };

	for (;;) {
		if (poll(fds, 2, deliver(&both[0], deliver(&both[1], 1000))) <= 0)
			continue;
		for (int i = 0; i < 2; i++)
			if (fds[i].revents)
				receive(&both[i], link);
	}
}

static double parse_number(const char *text)
{
	char *end;
	const double number = strtod(text, &end);

	if (end == text || *end || !(number >= 0 && number <= 1e6))
		errx(2, "'%s' is not a number from 0 to 1000000", text);
	return number;
}

int main(int argc, char **argv)
{
	static const struct option options[] = {
		{ "rtt", required_argument, NULL, 0 },
		{ "loss", required_argument, NULL, 0 },
		{ "rate", required_argument, NULL, 0 },
		{ 0 },
	};
	struct settings link = { 0 };
	double *const values[] = { &link.rtt_ms, &link.loss_percent, &link.mbits };
	int which, result, first;

	while ((result = getopt_long(argc, argv, "", options, &which)) == 0)
		*values[which] = parse_number(optarg);
	if (result != -1 || argc - optind != 2) {
		fputs(usage, stderr);
		return 2;
	}
	signal(SIGUSR1, switch_link);
	signal(SIGUSR2, switch_link);
	first = open_device(argv[optind]);
	forward(first, open_device(argv[optind + 1]), &link);
}
