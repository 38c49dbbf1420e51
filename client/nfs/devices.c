// SPDX-License-Identifier: MIT
/* devices.c - see devices.h. One thread sends an NFS NULL call to all servers once a second. */
#include "client/nfs/devices.h"

#include "client/nfs/fsal_i.h"

#include <arpa/inet.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <xxhash.h>

enum { DEFAULT_PORT = 2049, DEVICES_MAX = 64 };
enum { PROBE_INTERVAL_MS = 1000, PROBE_TIMEOUT_MS = 3000, PROBE_XID = 1 };

enum health { UNKNOWN, UP, DOWN };

struct device {
	struct sockaddr_in address;
	_Atomic enum health health;
};

struct cfs_nfs_devices {
	pthread_t prober;
	int stop_fd;
	unsigned n;
	struct device all[DEVICES_MAX];
};

static bool parse_address(char *text, struct sockaddr_in *ret_address)
{
	const char *host = strsep(&text, ":");
	unsigned long port = DEFAULT_PORT;

	if (text && (!*text || text[strspn(text, "0123456789")]))
		return false;
	if (text)
		port = strtoul(text, NULL, 10);
	*ret_address = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons(port) };
	return port && port <= UINT16_MAX && inet_pton(AF_INET, host, &ret_address->sin_addr) == 1;
}

static bool add(struct cfs_nfs_devices *devices, char *text)
{
	struct sockaddr_in address;

	if (devices->n == DEVICES_MAX || !parse_address(text, &address))
		return false;
	for (unsigned i = 0; i < devices->n; i++)
		if (!memcmp(&devices->all[i].address, &address, sizeof(address)))
			return false;
	devices->all[devices->n++].address = address;
	return true;
}

static bool parse(struct cfs_nfs_devices *devices, const char *list)
{
	char *copy = cfs_nfs_need(strdup(list)), *rest = copy;
	bool valid = true;

	while (valid && rest) {
		char *word = strsep(&rest, ",");

		valid = add(devices, word + strspn(word, " "));
	}
	free(copy);
	return valid;
}

static void set_health(struct device *device, enum health health)
{
	char host[INET_ADDRSTRLEN];

	if (atomic_exchange(&device->health, health) != health)
		LogEvent(COMPONENT_PNFS, "claudefs: data server %s:%u is %s",
			 inet_ntop(AF_INET, &device->address.sin_addr, host, sizeof(host)),
			 ntohs(device->address.sin_port), health == UP ? "up" : "down");
}

static void end_probe(struct device *device, struct pollfd *probe, enum health health)
{
	set_health(device, health);
	if (probe->fd >= 0)
		close(probe->fd);
	probe->fd = -1;
}

static void start_probe(struct device *device, struct pollfd *probe)
{
	*probe = (struct pollfd){ .fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC,
					       0),
				  .events = POLLOUT };
	if (probe->fd < 0 ||
	    (connect(probe->fd, (struct sockaddr *)&device->address, sizeof(device->address)) &&
	     errno != EINPROGRESS))
		end_probe(device, probe, DOWN);
}

/* A stopped process still accepts connections, so only a reply counts. */
static void continue_probe(struct device *device, struct pollfd *probe)
{
	/* RFC 5531: a last fragment with the call header, procedure 0 and AUTH_NONE. */
	const uint32_t call[11] = { htonl(0x80000000 | 40), htonl(PROBE_XID),	 htonl(CALL),
				    htonl(RPC_MSG_VERSION), htonl(NFS4_PROGRAM), htonl(NFS_V4) };
	uint32_t reply[16];

	if (probe->events == POLLIN) {
		const ssize_t n = recv(probe->fd, reply, sizeof(reply), 0);
		const bool answered = n >= 4 * (ssize_t)sizeof(*reply) && reply[1] == call[1] &&
				      reply[2] == htonl(REPLY) && reply[3] == htonl(MSG_ACCEPTED);

		end_probe(device, probe, answered ? UP : DOWN);
	} else if (send(probe->fd, call, sizeof(call), MSG_NOSIGNAL) == sizeof(call)) {
		probe->events = POLLIN;
	} else {
		end_probe(device, probe, DOWN);
	}
}

static int64_t now_ms(void)
{
	struct timespec time;

	clock_gettime(CLOCK_MONOTONIC, &time);
	return time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

static void probe_all(struct cfs_nfs_devices *devices)
{
	const int64_t deadline_ms = now_ms() + PROBE_TIMEOUT_MS;
	struct pollfd probes[DEVICES_MAX];
	const unsigned n = devices->n;
	bool waiting;

	for (unsigned i = 0; i < n; i++)
		start_probe(&devices->all[i], &probes[i]);
	do {
		const int64_t left_ms = deadline_ms - now_ms();

		waiting = false;
		for (unsigned i = 0; i < n; i++) {
			if (probes[i].fd >= 0 && probes[i].revents)
				continue_probe(&devices->all[i], &probes[i]);
			if (probes[i].fd >= 0 && left_ms <= 0)
				end_probe(&devices->all[i], &probes[i], DOWN);
			waiting |= probes[i].fd >= 0;
			probes[i].revents = 0;
		}
		if (waiting)
			poll(probes, n, (int)left_ms);
	} while (waiting);
}

static void *prober_main(void *arg)
{
	struct cfs_nfs_devices *devices = arg;
	struct pollfd stop = { .fd = devices->stop_fd, .events = POLLIN };

	SetNameFunction("claudefs_probe");
	do
		probe_all(devices);
	while (poll(&stop, 1, PROBE_INTERVAL_MS) <= 0);
	return NULL;
}

int cfs_nfs_devices_create(const char *list, struct cfs_nfs_devices **ret_devices)
{
	struct cfs_nfs_devices *devices = cfs_nfs_need(calloc(1, sizeof(*devices)));
	int rc;

	devices->stop_fd = eventfd(0, EFD_CLOEXEC);
	if (devices->stop_fd < 0)
		rc = -EMFILE;
	else if (!parse(devices, list))
		rc = -EINVAL;
	else
		rc = -pthread_create(&devices->prober, NULL, prober_main, devices);
	if (!rc) {
		*ret_devices = devices;
		return 0;
	}
	if (devices->stop_fd >= 0)
		close(devices->stop_fd);
	free(devices);
	return rc;
}

void cfs_nfs_devices_destroy(struct cfs_nfs_devices *devices)
{
	if (!devices)
		return;
	eventfd_write(devices->stop_fd, 1);
	pthread_join(devices->prober, NULL);
	close(devices->stop_fd);
	free(devices);
}

/* Rendezvous hashing: when a server fails, only its files move, and evenly to the others. */
bool cfs_nfs_devices_choose(const struct cfs_nfs_devices *devices, uint64_t ino,
			    struct sockaddr_in *ret_address)
{
	const struct device *best = NULL;
	uint64_t best_score = 0;

	for (const struct device *device = devices->all; device < devices->all + devices->n;
	     device++) {
		const uint64_t score =
			XXH3_64bits_withSeed(&device->address, sizeof(device->address), ino);

		if (device->health == UP && score >= best_score) {
			best = device;
			best_score = score;
		}
	}
	if (best)
		*ret_address = best->address;
	return best;
}
