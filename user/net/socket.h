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
 * @mptcp: use MPTCP where both kernels have it, and TCP elsewhere
 * Return: the descriptor, or -errno.
 */
int cfs_socket_open(const struct cfs_addr *addr, int flags, bool mptcp);

/**
 * cfs_socket_listen() - a listening socket. May block in the resolver.
 * @addr: "host:port", "[v6]:port", or "*:port" for every IPv4 and IPv6 address
 * @ret_port: the bound port, which the kernel chooses for port 0
 * Return: the descriptor, or -errno.
 */
int cfs_socket_listen(const char *addr, bool mptcp, uint16_t *ret_port);

/* For every connected socket: no delay, and a dead peer is detected in 30 s. 0 or -errno. */
int cfs_socket_tune(int fd);

/* Are both ends of a connected socket on this machine? */
bool cfs_socket_is_local(int fd);

/* Does the connection use MPTCP? False once it has fallen back to TCP. */
bool cfs_socket_is_multipath(int fd);
/* An MPTCP socket refuses zero-copy sends, even after it has fallen back. */
bool cfs_socket_is_tcp(int fd);

/* A hash of the IPv4 address, or of the /64 of the IPv6 address. */
uint64_t cfs_socket_hash_host(const struct sockaddr_storage *addr, uint64_t seed);

/* Bytes that the socket has taken and not yet transmitted; 0 on error. */
unsigned cfs_socket_unsent(int fd);

#endif
