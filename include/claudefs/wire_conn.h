/* SPDX-License-Identifier: MIT */
/*
 * wire_conn.h - how a server sheds load without harming its clients.
 *
 * Connections. A server that is short of them answers HELLO without a body, and closes: with
 * CFS_E_GRACE if the HELLO names a session, so that the client tries again, and otherwise with
 * EUSERS. It may also close a session's WORKER connection on which no request is outstanding.
 *
 * Slots. A leader may decline a mutation that would have to wait for another client, if most of the
 * session's slots are waiting already. The reply has CFS_E_GRACE, and CFS_SLOT_NONE as its slot:
 * this attempt has not used up the request's seq, so the slot can serve other requests meanwhile.
 */
#ifndef CLAUDEFS_WIRE_CONN_H
#define CLAUDEFS_WIRE_CONN_H

/* The client can do without this connection, by sharing one that it has. */
#define CFS_HELLO_SPARE 32u

#endif
