/* SPDX-License-Identifier: MIT */
/*
 * socket.h - creates and configures every socket that carries ClaudeFS messages, for the client and
 * the server. No function here waits for a peer. No state; any thread.
 */
#ifndef CFS_NET_SOCKET_H
#define CFS_NET_SOCKET_H

#include <stdbool.h>
#include <stdint.h>

#include "base/addr.h"

/**
 * cfs_socket_open() - an unconnected socket for the address family of @addr.
 * @flags: 0 or SOCK_NONBLOCK
 * Return: the descriptor, or -errno.
 */
int cfs_socket_open(const struct cfs_addr *addr, int flags);

/**
 * cfs_socket_listen() - a listening socket. May block in the resolver.
 * @addr: "host:port", "[v6]:port", or "*:port" for every IPv4 and IPv6 address
 * @ret_port: the bound port, which the kernel chooses for port 0
 * Return: the descriptor, or -errno.
 */
int cfs_socket_listen(const char *addr, uint16_t *ret_port);

/* For every connected socket: no delay, and a dead peer is detected in 30 s. 0 or -errno. */
int cfs_socket_tune(int fd);

/* Are both ends of a connected socket on this machine? */
bool cfs_socket_is_local(int fd);

#endif
