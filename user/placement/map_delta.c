// SPDX-License-Identifier: MIT
/* map_delta.c - see map_delta.h. Encoder and decoder both start from predict(). */
#include "placement/map_delta.h"

#include "placement/map_codec_i.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

#define WORD_ROWS 32u
#define RUN_GAP (sizeof(struct cfs_map_run) / sizeof(cfs_le16)) /* a longer one ends a run */
#define DIGEST_PRIME UINT64_C(0x9e3779b97f4a7c15)

static const struct cfs_map no_map;

/* ---- shared ---- */

static uint32_t dirty_word(const struct cfs_map_pool *pool, uint32_t word)
{
	const uint32_t first = word * WORD_ROWS, count = cfs_min(WORD_ROWS, pool->n_pgs - first);
	uint32_t bits = 0;

	for (uint32_t i = 0; i < count; i++)
		bits |= (uint32_t)pool->dirty[first + i] << i;
	return bits;
}

static uint64_t mix(uint64_t hash, uint64_t value)
{
	return (hash ^ value) * DIGEST_PRIME;
}

/* @len: a multiple of 8 */
static uint64_t mix_record(uint64_t hash, const void *record, size_t len)
{
	for (size_t at = 0; at < len; at += sizeof(uint64_t))
		hash = cfs_hash_u64(hash ^ cfs_get_le64((const uint8_t *)record + at));
	return hash;
}

/* Detects a delta that was applied to another map of the same epoch. */
static uint64_t digest(const struct cfs_map *map)
{
	uint64_t hash = 1;

	for (uint32_t i = 0; i < map->n_nodes; i++) {
		const struct cfs_map_node_rec rec = cfs_map_make_node(&map->nodes[i]);

		hash = mix_record(hash, &rec, sizeof(rec));
	}
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_map_target_rec rec = cfs_map_make_target(map, &map->targets[i]);

		hash = mix_record(hash, &rec, sizeof(rec));
	}
	for (const struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++) {
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			hash = mix(hash, pool->rows[i]);
		for (uint32_t word = 0; word * WORD_ROWS < pool->n_pgs; word++)
			hash = mix(hash, dirty_word(pool, word));
	}
	for (const struct cfs_move *m = map->moves; m < map->moves + map->n_moves; m++)
		hash = mix(mix(mix(hash, m->pg), m->slot), m->target);
	return hash;
}

/* A map in the making. Its moves are those of the base, which are translated on demand. */
struct prediction {
	const struct cfs_map *base;
	struct cfs_map *map;
	bool dropped[CFS_MAP_TARGETS_MAX];
	uint16_t renumbered[CFS_MAP_TARGETS_MAX];
	uint32_t next_move;
};

static void predict_pool(struct prediction *p, enum cfs_pool_id id)
{
	const struct cfs_map_pool *old = &p->base->pools[id];
	struct cfs_map_pool *pool = &p->map->pools[id];
	const uint32_t width = cfs_min(old->width, pool->width);
	const uint32_t rows =
		pool->split > old->split ? pool->n_pgs : cfs_min(old->n_pgs, pool->n_pgs);

	for (uint32_t row = 0, from = 0; old->n_pgs && row < rows; row++) {
		for (uint32_t slot = 0; slot < width; slot++)
			pool->rows[row * pool->width + slot] =
				p->renumbered[old->rows[from * old->width + slot]];
		pool->dirty[row] = old->dirty[from];
		from = from + 1 < old->n_pgs ? from + 1 : 0;
	}
}

/* `base` and `dropped` are set. Return: 0, -EPROTO or -ENOMEM; `map` may be set in each case. */
static int predict(struct prediction *p, const struct cfs_map_delta *delta, struct cfs_cursor *c)
{
	struct cfs_map *map = p->map = calloc(1, sizeof(*map));
	uint32_t kept = 0;
	int rc;

	if (!map)
		return -ENOMEM;
	map->refs = 1;
	map->large = true;
	for (unsigned i = 0; i < CFS_POOLS; i++)
		map->pools[i].split = delta->split[i];
	rc = cfs_map_take_head(map, &delta->head, c);
	if (rc)
		return rc;
	for (uint32_t i = 0; i < cfs_min(map->n_nodes, p->base->n_nodes); i++)
		map->nodes[i] = p->base->nodes[i];
	for (uint32_t i = 0; i < p->base->n_targets; i++) {
		p->renumbered[i] = 0;
		if (p->dropped[i] || kept == map->n_targets)
			continue;
		p->renumbered[i] = (uint16_t)kept;
		map->targets[kept] = p->base->targets[i];
		if (map->targets[kept].node >= map->n_nodes)
			map->targets[kept].node = 0;
		kept++;
	}
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++)
		predict_pool(p, id);
	return 0;
}

/* The group of the next predicted move; UINT32_MAX: there is none. */
static uint32_t peek_move(struct prediction *p)
{
	for (; p->next_move < p->base->n_moves; p->next_move++)
		if (cfs_map_has_group(p->map, p->base->moves[p->next_move].pg))
			return p->base->moves[p->next_move].pg;
	return UINT32_MAX;
}

static struct cfs_move pop_move(struct prediction *p)
{
	struct cfs_move move = p->base->moves[p->next_move++];

	move.target = p->renumbered[move.target];
	return move;
}

/* ---- encoding: each list's function returns its count ---- */

static cfs_le32 put_dropped(struct prediction *p, const struct cfs_map *map, struct cfs_builder *b)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < p->base->n_targets; i++) {
		const cfs_le16 index = cfs_cpu_to_le16((uint16_t)i);

		p->dropped[i] =
			kept == map->n_targets || map->targets[kept].id != p->base->targets[i].id;
		if (p->dropped[i])
			cfs_put_struct(b, &index);
		else
			kept++;
	}
	return cfs_cpu_to_le32(p->base->n_targets - kept);
}

static bool put_if_changed(struct cfs_builder *b, uint32_t i, const void *was, const void *is,
			   size_t len)
{
	const cfs_le32 index = cfs_cpu_to_le32(i);

	if (!memcmp(was, is, len))
		return false;
	cfs_put_struct(b, &index);
	cfs_put(b, is, len, "record");
	return true;
}

static cfs_le32 put_nodes(const struct cfs_map *guess, const struct cfs_map *map,
			  struct cfs_builder *b)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < map->n_nodes; i++) {
		const struct cfs_map_node_rec was = cfs_map_make_node(&guess->nodes[i]),
					      is = cfs_map_make_node(&map->nodes[i]);

		count += put_if_changed(b, i, &was, &is, sizeof(is));
	}
	return cfs_cpu_to_le32(count);
}

static cfs_le32 put_targets(const struct cfs_map *guess, const struct cfs_map *map,
			    struct cfs_builder *b)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_map_target_rec was = cfs_map_make_target(guess,
									  &guess->targets[i]),
						is = cfs_map_make_target(map, &map->targets[i]);

		count += put_if_changed(b, i, &was, &is, sizeof(is));
	}
	return cfs_cpu_to_le32(count);
}

static uint32_t put_column(const uint16_t *guess, const struct cfs_map_pool *pool,
			   struct cfs_map_run run, struct cfs_builder *b)
{
	const uint16_t *is = pool->rows + run.slot, *was = guess + run.slot;
	const size_t width = pool->width;
	uint32_t runs = 0;

	for (uint32_t row = 0, end; row < pool->n_pgs; row = end) {
		end = row + 1;
		if (is[row * width] == was[row * width])
			continue;
		for (uint32_t i = end;
		     i < pool->n_pgs && i <= end + RUN_GAP && i < row + UINT16_MAX; i++)
			if (is[i * width] != was[i * width])
				end = i + 1;
		run.row = cfs_cpu_to_le32(row);
		run.count = cfs_cpu_to_le16((uint16_t)(end - row));
		cfs_put_struct(b, &run);
		for (uint32_t i = row; i < end; i++) {
			const cfs_le16 target = cfs_cpu_to_le16(is[i * width]);

			cfs_put_struct(b, &target);
		}
		runs++;
	}
	return runs;
}

static cfs_le32 put_runs(const struct cfs_map *guess, const struct cfs_map *map,
			 struct cfs_builder *b)
{
	uint32_t count = 0;

	for (unsigned id = 0; id < CFS_POOLS; id++)
		for (uint32_t slot = 0; slot < map->pools[id].width; slot++)
			count += put_column(guess->pools[id].rows, &map->pools[id],
					    (struct cfs_map_run){ .pool = (uint8_t)id,
								  .slot = (uint8_t)slot },
					    b);
	return cfs_cpu_to_le32(count);
}

static cfs_le32 put_words(const struct cfs_map *guess, const struct cfs_map *map,
			  struct cfs_builder *b)
{
	uint32_t count = 0;

	for (unsigned id = 0; id < CFS_POOLS; id++)
		for (uint32_t word = 0; word * WORD_ROWS < map->pools[id].n_pgs; word++) {
			const uint32_t bits = dirty_word(&map->pools[id], word);
			const struct cfs_map_dirty_word rec = { cfs_cpu_to_le16((uint16_t)id),
								cfs_cpu_to_le16((uint16_t)word),
								cfs_cpu_to_le32(bits) };

			if (bits == dirty_word(&guess->pools[id], word))
				continue;
			cfs_put_struct(b, &rec);
			count++;
		}
	return cfs_cpu_to_le32(count);
}

static void put_move(struct cfs_move move, struct cfs_builder *b)
{
	const struct cfs_map_group_move rec = { cfs_cpu_to_le32(move.pg),
						cfs_cpu_to_le16(move.slot),
						cfs_cpu_to_le16(move.target) };

	cfs_put_struct(b, &rec);
}

static cfs_le32 put_moves(struct prediction *p, const struct cfs_map *map, struct cfs_builder *b)
{
	const size_t start = b->len;

	for (uint32_t at = 0, end; at < map->n_moves || peek_move(p) != UINT32_MAX; at = end) {
		const uint32_t pg =
			cfs_min(at < map->n_moves ? map->moves[at].pg : UINT32_MAX, peek_move(p));
		uint32_t predicted = at;
		bool same = true;

		for (end = at; end < map->n_moves && map->moves[end].pg == pg;)
			end++;
		for (; peek_move(p) == pg; predicted++) {
			const struct cfs_move move = pop_move(p);

			same = same && predicted < end &&
			       !memcmp(&move, &map->moves[predicted], sizeof(move));
		}
		if (same && predicted == end)
			continue;
		if (at == end)
			put_move((struct cfs_move){ .pg = pg, .slot = CFS_MAP_NO_MOVE }, b);
		for (uint32_t i = at; i < end; i++)
			put_move(map->moves[i], b);
	}
	return cfs_cpu_to_le32((uint32_t)((b->len - start) / sizeof(struct cfs_map_group_move)));
}

/* Runs never take more than their slots would, and two heads for each UINT16_MAX of them. */
static size_t delta_bytes_max(const struct cfs_map *base, const struct cfs_map *map)
{
	size_t bytes = sizeof(struct cfs_map_delta) + base->n_targets * sizeof(cfs_le16) +
		       map->n_nodes * (sizeof(cfs_le32) + sizeof(struct cfs_map_node_rec)) +
		       map->n_targets * (sizeof(cfs_le32) + sizeof(struct cfs_map_target_rec)) +
		       (base->n_moves + map->n_moves) * sizeof(struct cfs_map_group_move);

	for (const struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		bytes += pool->width *
				 (pool->n_pgs * sizeof(cfs_le16) +
				  (pool->n_pgs / UINT16_MAX + 2) * sizeof(struct cfs_map_run)) +
			 (pool->n_pgs / WORD_ROWS + 1) * sizeof(struct cfs_map_dirty_word);
	return bytes;
}

/* Return: the length, or 0 if out of memory. */
static uint32_t encode_delta(const struct cfs_map *base, const struct cfs_map *map, void *buf,
			     size_t size)
{
	struct cfs_map_delta delta = { .head = cfs_map_make_head(map),
				       .base_epoch = cfs_cpu_to_le64(base->epoch),
				       .digest = cfs_cpu_to_le64(digest(map)) };
	struct prediction p = { .base = base };
	struct cfs_cursor unused = { .err = NULL };
	struct cfs_builder b;

	for (unsigned i = 0; i < CFS_POOLS; i++)
		delta.split[i] = (uint8_t)map->pools[i].split;
	cfs_builder_init(&b, buf, size);
	cfs_put_struct(&b, &delta);
	delta.n_dropped = put_dropped(&p, map, &b);
	if (!predict(&p, &delta, &unused)) {
		delta.n_nodes = put_nodes(p.map, map, &b);
		delta.n_targets = put_targets(p.map, map, &b);
		delta.n_runs = put_runs(p.map, map, &b);
		delta.n_words = put_words(p.map, map, &b);
		delta.n_moves = put_moves(&p, map, &b);
		CFS_ASSERT(cfs_builder_ok(&b) == 0);
		delta.bytes = cfs_cpu_to_le32((uint32_t)b.len);
		memcpy(buf, &delta, sizeof(delta));
	}
	cfs_map_put(p.map);
	return cfs_le32_to_cpu(delta.bytes);
}

struct cfs_map_bytes *cfs_map_pack(const struct cfs_map *base, const struct cfs_map *map)
{
	const struct cfs_map *from = base && map->large ? base : &no_map;
	const size_t size = map->large ? delta_bytes_max(from, map) : CFS_BODY_MAX;
	struct cfs_map_bytes *bytes = malloc(sizeof(*bytes) + size), *shrunk;

	if (!bytes)
		return NULL;
	bytes->refs = 1;
	bytes->base_epoch = from->epoch;
	bytes->epoch = map->epoch;
	bytes->len = map->large ? encode_delta(from, map, bytes->data, size) :
				  cfs_map_encode(map, bytes->data);
	if (!bytes->len) {
		free(bytes);
		return NULL;
	}
	shrunk = realloc(bytes, sizeof(*bytes) + bytes->len);
	return shrunk ? shrunk : bytes;
}

struct cfs_map_bytes *cfs_map_bytes_get(struct cfs_map_bytes *bytes)
{
	atomic_fetch_add(&bytes->refs, 1);
	return bytes;
}

void cfs_map_bytes_put(struct cfs_map_bytes *bytes)
{
	if (bytes && atomic_fetch_sub(&bytes->refs, 1) == 1)
		free(bytes);
}

/* ---- decoding ---- */

static bool more(const struct cfs_cursor *c, uint32_t i, cfs_le32 count)
{
	return !c->err && i < cfs_le32_to_cpu(count);
}

static uint32_t take_index(struct cfs_cursor *c, uint32_t count)
{
	cfs_le32 index;

	cfs_take_struct(c, &index);
	cfs_map_require(c, cfs_le32_to_cpu(index) < count, "index of a record");
	return c->err ? 0 : cfs_le32_to_cpu(index);
}

static void take_dropped(struct prediction *p, struct cfs_cursor *c)
{
	cfs_le16 index;

	cfs_take_struct(c, &index);
	cfs_map_require(c, cfs_le16_to_cpu(index) < p->base->n_targets, "a dropped target");
	if (!c->err)
		p->dropped[cfs_le16_to_cpu(index)] = true;
}

static void take_node(struct cfs_map *map, struct cfs_cursor *c)
{
	struct cfs_map_node *node = &map->nodes[take_index(c, map->n_nodes)];

	*node = (struct cfs_map_node){ .maintenance_end_s = node->maintenance_end_s };
	cfs_map_take_node(node, c);
}

static void take_run(struct cfs_map *map, struct cfs_cursor *c)
{
	const struct cfs_map_pool *pool;
	struct cfs_map_run run;
	const uint8_t *targets;
	size_t row, count;

	cfs_take_struct(c, &run);
	row = cfs_le32_to_cpu(run.row);
	count = cfs_le16_to_cpu(run.count);
	pool = &map->pools[run.pool % CFS_POOLS];
	cfs_map_require(
		c, run.pool < CFS_POOLS && run.slot < pool->width && row + count <= pool->n_pgs,
		"a run of groups");
	targets = cfs_take_array(c, count, sizeof(cfs_le16), "a run of groups");
	for (size_t i = 0; !c->err && i < count; i++) {
		const uint16_t target = cfs_get_le16(targets + i * sizeof(cfs_le16));

		cfs_map_require(c, target < map->n_targets, "group on a target that is not there");
		pool->rows[(row + i) * pool->width + run.slot] = target;
	}
}

static void take_word(struct cfs_map *map, struct cfs_cursor *c)
{
	const struct cfs_map_pool *pool;
	struct cfs_map_dirty_word rec;
	uint32_t first;

	cfs_take_struct(c, &rec);
	pool = &map->pools[cfs_le16_to_cpu(rec.pool) % CFS_POOLS];
	first = cfs_le16_to_cpu(rec.word) * WORD_ROWS;
	cfs_map_require(c, cfs_le16_to_cpu(rec.pool) < CFS_POOLS && first < pool->n_pgs,
			"dirty groups");
	for (uint32_t i = 0; !c->err && i < WORD_ROWS && first + i < pool->n_pgs; i++)
		pool->dirty[first + i] = cfs_le32_to_cpu(rec.bits) >> i & 1;
}

static void append_move(struct cfs_map *map, uint32_t *count, struct cfs_move move,
			struct cfs_cursor *c)
{
	cfs_map_require(c, *count < map->n_moves, "number of moves");
	if (c->err)
		return;
	map->moves[*count] = move;
	cfs_map_check_move(map, (*count)++, c);
}

static void take_moves(struct prediction *p, cfs_le32 listed, struct cfs_cursor *c)
{
	uint32_t count = 0;

	for (uint32_t i = 0; more(c, i, listed); i++) {
		struct cfs_map_group_move rec;
		struct cfs_move move;

		cfs_take_struct(c, &rec);
		move = (struct cfs_move){ cfs_le32_to_cpu(rec.pg), cfs_le16_to_cpu(rec.slot),
					  cfs_le16_to_cpu(rec.target) };
		cfs_map_require(c, cfs_map_has_group(p->map, move.pg), "a move");
		while (!c->err && peek_move(p) < move.pg)
			append_move(p->map, &count, pop_move(p), c);
		while (!c->err && peek_move(p) == move.pg)
			p->next_move++;
		if (move.slot != CFS_MAP_NO_MOVE)
			append_move(p->map, &count, move, c);
	}
	while (!c->err && peek_move(p) != UINT32_MAX)
		append_move(p->map, &count, pop_move(p), c);
	cfs_map_require(c, count == p->map->n_moves, "number of moves");
}

static void correct(struct prediction *p, const struct cfs_map_delta *delta, struct cfs_cursor *c)
{
	struct cfs_map *map = p->map;

	for (uint32_t i = 0; more(c, i, delta->n_nodes); i++)
		take_node(map, c);
	for (uint32_t i = 0; more(c, i, delta->n_targets); i++)
		cfs_map_take_target(map, &map->targets[take_index(c, map->n_targets)], c);
	for (uint32_t i = 0; more(c, i, delta->n_runs); i++)
		take_run(map, c);
	for (uint32_t i = 0; more(c, i, delta->n_words); i++)
		take_word(map, c);
	take_moves(p, delta->n_moves, c);
	for (uint32_t i = 0; i < map->n_nodes; i++)
		cfs_map_require(c, map->nodes[i].addr[0], "address of a node");
	if (!c->err)
		cfs_map_require(c, digest(map) == cfs_le64_to_cpu(delta->digest), "digest");
}

bool cfs_map_is_large(const void *buf, size_t len)
{
	const uint8_t *bytes = buf;

	return len >= sizeof(struct cfs_map_part) &&
	       !cfs_get_le32(bytes + offsetof(struct cfs_map_head, zero)) &&
	       cfs_get_le32(bytes + offsetof(struct cfs_map_head, version)) ==
		       CFS_MAP_VERSION_LARGE;
}

int cfs_map_apply(const struct cfs_map *base, const void *buf, size_t len, struct cfs_map **ret_map,
		  const char **ret_why)
{
	struct prediction p = { .base = &no_map };
	struct cfs_map_delta delta;
	struct cfs_cursor c;
	int rc;

	if (!cfs_map_is_large(buf, len))
		return cfs_map_decode(buf, len, ret_map, ret_why);
	cfs_cursor_init(&c, buf, len);
	cfs_take_struct(&c, &delta);
	cfs_map_require(&c, cfs_le32_to_cpu(delta.bytes) == len, "length of a delta");
	if (!c.err && delta.base_epoch) {
		if (!base || base->epoch != cfs_le64_to_cpu(delta.base_epoch)) {
			*ret_why = "base of a delta";
			return base ? -ESTALE : -EPROTO;
		}
		p.base = base;
	}
	for (uint32_t i = 0; more(&c, i, delta.n_dropped); i++)
		take_dropped(&p, &c);
	rc = predict(&p, &delta, &c);
	if (!rc)
		correct(&p, &delta, &c);
	return cfs_map_finish(p.map, rc, &c, ret_map, ret_why);
}
