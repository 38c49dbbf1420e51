/* SPDX-License-Identifier: MIT */
/*
 * script.h - a client's requests, one at a time, for directed tests. Each runs the simulation until
 * it is answered, fails the world if that takes a minute, and returns the reply's status: ESTALE if
 * the session was lost, and the outcome is unknown.
 */
#ifndef CFS_SELFTESTS_FLEET_SCRIPT_H
#define CFS_SELFTESTS_FLEET_SCRIPT_H

#include "fleet.h"

/* Gives every client a session and nothing to do, until dismiss_clients(). */
void script_begin(void);
/* Waits until the client has a session and a map. False if the world has failed. */
bool script_take_over(struct client *c);
/* Any request, to the leader or to a target. A reply's payload goes to c->fragments[0]. */
uint32_t script_ask(struct client *c, enum cfs_opcode opcode, const void *body, size_t len);
uint32_t script_ask_target(struct client *c, uint32_t target, enum cfs_opcode opcode,
			   const void *body, size_t len);
/* The body of the last successful reply. */
const void *script_reply(void);
uint32_t script_write_replica(struct client *c, const struct object *o,
			      const struct cfs_holder *holder);
/* Creates the entry f->name in the root directory, and sets f->ino. @target: of a symlink. */
uint32_t script_create(struct client *c, struct file *f, uint32_t mode, const char *target);
uint32_t script_remove(struct client *c, struct file *f, bool directory);
uint32_t script_setxattr(struct client *c, const struct file *f, uint32_t len);
uint32_t script_write_inline(struct client *c, const struct file *f, uint32_t len);
/* Stores an object of f->len bytes on those of the first @slots targets of @pg that are up. */
uint32_t script_write(struct client *c, struct file *f, uint32_t pg, uint32_t slots);
uint32_t script_commit(struct client *c, const struct file *f);
uint32_t script_read(struct client *c, const struct file *f, uint32_t target);
uint32_t script_fetch_map(struct client *c);

/* scrub.c */
void scenario_scrub_after_fill(uint64_t seed);

#endif
