// SPDX-License-Identifier: MIT
/* bucket.c - the simulated object store; see bucket.h. */
#include "bucket.h"

struct request {
	struct cfs_list link;
	struct server *server;
	bool denied, from_clone;
	struct cfs_bucket_req *req; /* NULL: its sender has stopped */
	enum cfs_bucket_verb verb;
	bool exclusive;
	struct stored body;
	struct cfs_bucket_name *names; /* to delete, after the key of `body` */
	unsigned n_names;
};

bool bucket_stays_plain;

static unsigned lower_bound(const char *key)
{
	const struct bucket *b = world->bucket;
	unsigned at = 0;

	while (at < b->n_keys && strcmp(b->keys[at].key, key) < 0)
		at++;
	return at;
}

static struct stored *find(const char *key)
{
	struct stored *s = &world->bucket->keys[lower_bound(key)];

	return s < world->bucket->keys + world->bucket->n_keys && !strcmp(s->key, key) ? s : NULL;
}

const struct stored *bucket_find(enum cfs_s3_kind kind, uint64_t id, uint32_t part)
{
	char key[CFS_BUCKET_KEY_MAX];

	cfs_s3_key(key, kind, id, part);
	return find(key);
}

void bucket_erase(const char *key)
{
	struct bucket *b = world->bucket;
	struct stored *s = find(key);

	if (s) {
		free(s->bytes);
		memmove(s, s + 1, (size_t)(b->keys + --b->n_keys - s) * sizeof(*s));
	}
}

void bucket_insert(struct stored *body)
{
	struct bucket *b = world->bucket;
	struct stored *s;

	bucket_erase(body->key);
	CFS_ASSERT(b->n_keys < KEYS_MAX - 1);
	s = &b->keys[lower_bound(body->key)];
	memmove(s + 1, s, (size_t)(b->keys + b->n_keys++ - s) * sizeof(*s));
	*s = *body;
	body->bytes = NULL;
}

static int put(struct request *r)
{
	if (world->bucket->full && strncmp(r->body.key, "probe/", 6) != 0)
		world->bucket->refused_ns = now();
	if (world->bucket->full)
		return -ENOSPC;
	if (r->exclusive && find(r->body.key))
		return -EEXIST;
	r->body.confirmed_ns = now();
	bucket_decrypt(&r->body);
	bucket_insert(&r->body);
	return 0;
}

static int get(struct cfs_bucket_req *req)
{
	struct stored *s = find(req->key);

	if (!s || req->get.offset >= bucket_stored_bytes(s))
		return s ? -ERANGE : -ENOENT;
	if (!req->get.offset)
		s->confirmed_ns = now();
	world->bucket->gets++;
	req->get.size = bucket_stored_bytes(s);
	req->get.got = cfs_min(req->get.len, req->get.size - req->get.offset);
	bucket_read(s, req->get.offset, req->get.got, req->get.buf);
	return 0;
}

static int list(struct cfs_bucket_req *req)
{
	const struct bucket *b = world->bucket;
	const unsigned max = 1 + pick(pick(2) ? 3 : req->list.max);

	req->list.count = 0;
	req->list.more = false;
	for (const struct stored *s = b->keys; s < b->keys + b->n_keys && !req->list.more; s++) {
		struct cfs_bucket_entry *entry = &req->list.entries[req->list.count];

		if (strncmp(s->key, req->key, strlen(req->key)) != 0 ||
		    strcmp(s->key, req->list.after) <= 0)
			continue;
		req->list.more = req->list.count == max;
		if (req->list.more)
			break;
		*entry = (struct cfs_bucket_entry){ .size = bucket_stored_bytes(s) };
		memcpy(entry->key, s->key, sizeof(entry->key));
		req->list.count++;
	}
	return 0;
}

static void drop(struct request *r)
{
	cfs_list_del(&r->link);
	free(r->body.bytes);
	free(r->names);
	free(r);
}

static void reached(const struct request *r, enum request_stage stage)
{
	if (r->req && !r->from_clone && world->bucket->on_stage)
		world->bucket->on_stage(r->server, r->verb, r->body.key, stage);
}

static void deliver(struct cfs_mail *mail)
{
	struct cfs_bucket_req *req = cfs_container_of(mail, struct cfs_bucket_req, mail);

	req->done(req);
}

static void answer(void *arg)
{
	struct request *r = arg;

	if (r->req) {
		r->req->mail.fn = deliver;
		cfs_clock_post(r->req->reply_to, &r->req->mail);
	}
	reached(r, REQUEST_ANSWERED);
	drop(r);
}

static uint64_t delay_ns(void)
{
	return (1 + pick(world->stormy && !pick(50) ? 4000 : 30)) * MS;
}

static void erase(const struct request *r)
{
	char key[2 * CFS_BUCKET_KEY_MAX];

	if (!r->n_names)
		bucket_erase(r->body.key);
	for (unsigned i = 0; i < r->n_names; i++) {
		snprintf(key, sizeof(key), "%s%s", r->body.key, r->names[i].text);
		bucket_erase(key);
	}
}

static int execute(struct request *r)
{
	trace("the bucket gets verb %u for %s from %s %u", r->verb, r->body.key,
	      r->from_clone ? "clone" : "node", r->server->index);
	if (r->denied)
		return -EACCES;
	if (r->verb == CFS_BUCKET_PUT)
		return put(r);
	if (r->verb == CFS_BUCKET_DELETE)
		erase(r);
	return !r->req || r->verb == CFS_BUCKET_DELETE ? 0 :
	       r->verb == CFS_BUCKET_GET	       ? get(r->req) :
							 list(r->req);
}

/* A request that fails may have taken effect. */
static void arrive(void *arg)
{
	const bool fails = now() < world->bucket->outage_until_ns || (world->stormy && !pick(40));
	struct request *r = arg;
	const int rc = !fails || !pick(3) ? execute(r) : 0;

	if (r->req) {
		r->req->rc = fails || rc == -ENOSPC ? -EIO : rc;
		r->req->space = rc == -ENOSPC ? CFS_BUCKET_FULL : CFS_BUCKET_SPACE_UNKNOWN;
		strcpy(r->req->why, "a simulated failure");
	}
	cfs_sim_at(world->sim, now() + delay_ns(), answer, r);
	reached(r, REQUEST_DONE);
}

static bool is_clone(const struct server *s)
{
	return s != &world->servers[s->index];
}

static void submit(struct cfs_bucket *bucket, struct cfs_bucket_req *req)
{
	const struct access *access = cfs_container_of(bucket, struct access, bucket);
	struct server *s = access->server;
	struct request *r;

	if (!cfs_sim_node_alive(s->machine))
		return;
	if (access->key != KEY_RIGHT && strncmp(req->key, "probe/", 6) != 0 &&
	    (req->verb == CFS_BUCKET_PUT || req->verb == CFS_BUCKET_DELETE))
		fail("node %u changes the bucket without the key", s->index);
	r = calloc(1, sizeof(*r));
	CFS_ASSERT(r);
	*r = (struct request){ .server = s,
			       .denied = access->denied,
			       .from_clone = is_clone(s),
			       .req = req,
			       .verb = req->verb };
	memcpy(r->body.key, req->key, sizeof(req->key));
	if (req->verb == CFS_BUCKET_PUT) {
		r->exclusive = req->put.exclusive;
		r->body.len = req->put.iov->iov_len;
		r->body.bytes = malloc(r->body.len);
		CFS_ASSERT(req->put.iovcnt == 1 && r->body.bytes);
		memcpy(r->body.bytes, req->put.iov->iov_base, r->body.len);
	}
	if (req->verb == CFS_BUCKET_DELETE && req->del.count) {
		r->n_names = req->del.count;
		r->names = calloc(r->n_names, sizeof(*r->names));
		CFS_ASSERT(r->names);
		memcpy(r->names, req->del.names, r->n_names * sizeof(*r->names));
	}
	cfs_list_add_tail(&world->bucket->requests, &r->link);
	cfs_sim_at(world->sim, now() + delay_ns(), arrive, r);
	reached(r, REQUEST_SENT);
}

/* Simulated servers stop only by crashing, so nobody is left to tell. */
static void shut_down(struct cfs_bucket *bucket)
{
	const struct server *s = cfs_container_of(bucket, struct access, bucket)->server;
	struct cfs_list *pos;

	cfs_list_for_each(pos, &world->bucket->requests)
		if (cfs_list_entry(pos, struct request, link)->server == s)
			cfs_list_entry(pos, struct request, link)->req = NULL;
}

static void read_stat(const struct cfs_bucket *bucket, struct cfs_bucket_stat *ret_stat)
{
	(void)bucket;
	*ret_stat = (struct cfs_bucket_stat){ .requests[CFS_BUCKET_GET] = world->bucket->gets };
}

static struct access *access_of(const struct server *s)
{
	return &(is_clone(s) ? world->bucket->clone_access : world->bucket->access)[s->index];
}

struct cfs_bucket *bucket_for(struct server *s)
{
	static const struct cfs_bucket_ops ops = { submit, shut_down, read_stat };
	struct access *access = access_of(s);
	struct cfs_crypt_params params = { .store = &access->bucket,
					   .clock = cfs_sim_node_clock(s->machine),
					   .is_server = true };

	access->bucket.ops = &ops;
	access->server = s;
	if (!world->bucket->encrypted)
		return &access->bucket;
	if (access->key != KEY_NOT_SET)
		params.key_file = world->bucket->key_files[access->key];
	access->cipher = cfs_crypt_bucket_new(&params);
	CFS_ASSERT(access->cipher);
	return access->cipher;
}

void bucket_release(const struct server *s)
{
	if (!world->bucket || !access_of(s)->cipher)
		return;
	shut_down(&access_of(s)->bucket);
	cfs_crypt_bucket_free(access_of(s)->cipher);
	access_of(s)->cipher = NULL;
}

struct bucket *bucket_new(const struct cfs_s3_policy *policy)
{
	struct bucket *b = calloc(1, sizeof(*b));

	CFS_ASSERT(b);
	b->policy = *policy;
	cfs_list_init(&b->requests);
	if (world->seed / 16 % 2 && !bucket_stays_plain)
		bucket_create_keys(b);
	return b;
}

void bucket_free(struct bucket *b)
{
	struct cfs_list *pos, *next;

	if (!b)
		return;
	cfs_list_for_each_safe(pos, next, &b->requests)
		drop(cfs_list_entry(pos, struct request, link));
	for (unsigned i = 0; i < b->n_keys; i++)
		free(b->keys[i].bytes);
	key_set_clear(&b->snapshot);
	key_set_clear(&b->removed);
	if (b->encrypted)
		bucket_remove_keys(b);
	free(b);
}
