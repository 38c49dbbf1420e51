/* SPDX-License-Identifier: MIT */
/* mailbox.c - see mailbox.h. Senders push on a stack; the receiver takes all and reverses it. */
#include "ring/mailbox.h"

#include <stddef.h>

void cfs_mailbox_put(struct cfs_mailbox *box, struct cfs_mail *mail)
{
	struct cfs_mail *newest = __atomic_load_n(&box->newest, __ATOMIC_RELAXED);

	do
		mail->next = newest;
	while (!__atomic_compare_exchange_n(&box->newest, &newest, mail, true, __ATOMIC_SEQ_CST,
					    __ATOMIC_RELAXED));
}

bool cfs_mailbox_empty(const struct cfs_mailbox *box)
{
	return !__atomic_load_n(&box->newest, __ATOMIC_SEQ_CST);
}

void cfs_mailbox_deliver(struct cfs_mailbox *box)
{
	struct cfs_mail *mail, *next, *oldest = NULL;

	if (cfs_mailbox_empty(box))
		return;
	for (mail = __atomic_exchange_n(&box->newest, NULL, __ATOMIC_SEQ_CST); mail; mail = next) {
		next = mail->next;
		mail->next = oldest;
		oldest = mail;
	}
	for (mail = oldest; mail; mail = next) {
		next = mail->next;
		mail->fn(mail);
	}
}
